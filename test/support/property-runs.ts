/** Whether the nightly suite runs, alone or with all others. */
export const isNightly = ['nightly', 'all'].includes(process.env.TEST_SUITE ?? '')

/** Reduces the runs of a property in the short suite. The nightly suite makes all of them. */
export function propertyRuns(nightly: number): number {
  return isNightly ? nightly : Math.ceil(nightly / 10)
}
