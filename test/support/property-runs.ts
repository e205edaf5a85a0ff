// Property tests have the same cases in each run of a suite. `npm run search` sets the variable, and
// gets new cases, and more of them.

export const isSearch = process.env.SEARCH_SEED !== undefined

export const PROPERTY_SEED = Number(process.env.SEARCH_SEED ?? 1)

/** The search makes all runs of a property, and the suites a tenth of them. */
export function propertyRuns(all: number): number {
  return isSearch ? all : Math.ceil(all / 10)
}
