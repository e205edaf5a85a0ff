import type { Repair } from './mixed-tree.ts'

// What this build may change for the tests of `PREVIOUS_RELEASE`. Each other failure is a defect.
// CONTRIBUTING.md says how to use these lists.

export type Runner = 'vitest' | 'long vitest' | 'pytest' | 'go test'

export interface Difference {
  /** `corrected`: the test expects a wrong result. `internal`: no program can depend on it. */
  readonly kind: 'corrected' | 'internal'
  readonly reason: string
  /** The names of the tests that fail, as the output prints them. */
  readonly tests: readonly string[]
}

const ALLOWANCE_OF_PLAN =
  'They expect that the plan of a preflight sets its allowance. It has no credentials, so that refuses the pages of customers.'
const PREFLIGHT_COUNTS = 'They call the counts of preflights, which the package does not export.'
const ALLOWANCE_SCENARIOS = [
  "'preflights of a key in debt pass with…'",
  "'preflights on the closed side of a sp…'",
  "'2/d admits 12 preflights a minute for…'",
  "'the smallest limit of a rule sets the…'",
]
const PYTHON_FRAMEWORKS = [
  'wsgi flask',
  'asgi starlette',
  'asgi fastapi',
  ...['middleware', 'decorator', 'throttle'].flatMap((one) => [
    `wsgi django ${one}`,
    `asgi django ${one}`,
  ]),
]

export const DIFFERENCES: Readonly<Record<Runner, readonly Difference[]>> = {
  vitest: [
    {
      kind: 'internal',
      reason:
        'It compares the whole text of the description, which has the new field `blockedByPlan`.',
      tests: [
        'test/protocols/http/openapi.test.ts > the OpenAPI description > matches the schemas: `npx vitest run test/protocols/http/openapi.test.ts -u` updates it',
      ],
    },
    {
      kind: 'corrected',
      reason: ALLOWANCE_OF_PLAN,
      tests: ['Express 4', 'Express 5', 'Fastify', 'weir/fetch'].flatMap((guard) =>
        ALLOWANCE_SCENARIOS.map(
          (name) => `test/sdk/middleware/scenarios.slow.test.ts > ${guard} > ${name}`,
        ),
      ),
    },
    {
      kind: 'internal',
      reason: PREFLIGHT_COUNTS,
      tests: [
        'test/sdk/middleware/preflights.test.ts > the allowance > is that of each step, and renews after a minute',
        'test/sdk/middleware/preflights.test.ts > the allowance > is shared by all keys after the first 10,000',
      ],
    },
  ],
  'long vitest': [
    {
      kind: 'corrected',
      reason: ALLOWANCE_OF_PLAN,
      tests: ALLOWANCE_SCENARIOS.map((name) => `test/clients/go-middleware.slow.test.ts > ${name}`),
    },
    {
      kind: 'corrected',
      reason: 'It expects that each side of a split admits the whole limit.',
      tests: [
        'test/sdk/stores/express-rate-limit.slow.test.ts > in a network split, each hit counts once',
      ],
    },
  ],
  pytest: [
    {
      kind: 'corrected',
      reason: ALLOWANCE_OF_PLAN,
      tests: ['of a key in debt', 'on the closed side of a split'].flatMap((state) =>
        PYTHON_FRAMEWORKS.map(
          (framework) =>
            `clients/python/tests/test_scenarios.py > test_shared[preflights ${state} pass within their allowance-${framework}]`,
        ),
      ),
    },
    {
      kind: 'internal',
      reason: PREFLIGHT_COUNTS,
      tests: [
        'clients/python/tests/test_cors.py > test_counts_of_preflights_are_bounded_and_last_a_minute',
      ],
    },
  ],
  'go test': [
    {
      kind: 'corrected',
      reason: ALLOWANCE_OF_PLAN,
      tests: [
        'clients/go > TestAHandlerThatIgnoresTheMethodStaysLimited',
        'clients/go > TestANewKeyInOneCheckDoesNotRenewThePreflightsOfAnother',
      ],
    },
    {
      kind: 'internal',
      reason: PREFLIGHT_COUNTS,
      tests: ['clients/go > TestPreflightCountsAreBoundedAndLastAMinute'],
    },
  ],
}

/** For a changed internal name that would keep other tests from running, a test that forbids new fields, or an unfaithful script. */
export const REPAIRS: readonly Repair[] = [
  // Only so that the package compiles. The test of `preflightCounts` is among the differences.
  {
    file: 'clients/go/middleware_test.go',
    find: '_, wait := counts.take([]Check{{Key: fmt.Sprint(key)}}, start.Add(after), func(Check) float64 { return 1 })',
    replace: '_, wait := start, counts.take([]Check{{Key: fmt.Sprint(key)}}, "")',
  },
  { file: 'clients/go/middleware_test.go', find: 'counts.counts', replace: 'counts.used' },
]

/** A run in which fewer tests pass has lost files. */
export const PASSED_MIN: Readonly<Record<Runner, number>> = {
  vitest: 1_520,
  'long vitest': 461,
  pytest: 630,
  'go test': 57,
}
