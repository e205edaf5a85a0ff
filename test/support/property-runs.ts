/** Whether `npm run test:all` runs, and not only the short suite. */
export const isNightly = process.env.TEST_SUITE === 'nightly'

/** Reduces the runs of a property in the short suite. The nightly suite makes all of them. */
export function propertyRuns(nightly: number): number {
  return isNightly ? nightly : Math.ceil(nightly / 10)
}
