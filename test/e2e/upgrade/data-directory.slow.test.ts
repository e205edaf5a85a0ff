import { test } from 'vitest'
import { continueWithDataOf } from './data-directory.ts'
import { PREVIOUS_RELEASE } from './released-build.ts'

test(
  'this build continues with the data of the previous release, and that one with the data of this build',
  { timeout: 600_000 },
  (context) => continueWithDataOf(PREVIOUS_RELEASE, context),
)
