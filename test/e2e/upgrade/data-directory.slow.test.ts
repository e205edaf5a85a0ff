import { test } from 'vitest'
import { continueWithDataOf } from './data-directory.ts'
import { PREVIOUS_RELEASE } from './released-build.ts'
import { continueWithPlansOf } from './stored-plans.ts'

test(
  'this build continues with the data of the previous release, and that one with the data of this build',
  { timeout: 600_000 },
  (context) => continueWithDataOf(PREVIOUS_RELEASE, context),
)

test(
  'the data directory and a backup of the previous release have the quota of each customer',
  { timeout: 600_000 },
  (context) => continueWithPlansOf(PREVIOUS_RELEASE, context),
)
