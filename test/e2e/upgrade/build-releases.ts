import { PREVIOUS_RELEASE, releasedCommand, releaseMissing } from './released-build.ts'

/**
 * Builds the releases that the slow and the nightly suite run. Their tests start at the same time, so
 * each would build the same release, and on a slow machine that takes longer than a test may.
 */
export function setup(): void {
  for (const release of ['0.3.0', PREVIOUS_RELEASE] as const)
    if (releaseMissing(release) === undefined) releasedCommand(release)
}
