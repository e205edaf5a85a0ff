import { test } from 'vitest'
import { PREVIOUS_RELEASE } from './released-build.ts'
import { runReleasedTests } from './released-tests/run-released-tests.ts'

test.for(['vitest', 'long vitest', 'pytest', 'go test'] as const)(
  `this build passes the tests of release ${PREVIOUS_RELEASE} for %s`,
  { timeout: 1_200_000 },
  (runner, context) => runReleasedTests('all', runner, context),
)
