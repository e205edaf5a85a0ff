import { releasedCommand, releaseMissing } from './released-build.ts'

/** Runs before the upgrade tests. They start at the same time, and each would build the release itself. */
export function setup(): void {
  if (releaseMissing() === undefined) releasedCommand()
}
