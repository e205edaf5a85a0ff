import { test } from 'vitest'
import { PREVIOUS_RELEASE } from './released-build.ts'
import { runReleasedTests } from './released-tests/run-released-tests.ts'

// The tests of a release show what its programs may rely on.

test.for(['vitest', 'pytest', 'go test'] as const)(
  `this build passes the changed tests of release ${PREVIOUS_RELEASE} for %s`,
  { timeout: 1_200_000 },
  (runner, context) => runReleasedTests('changed', runner, context),
)
