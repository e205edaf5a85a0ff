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

export const DIFFERENCES: Readonly<Record<Runner, readonly Difference[]>> = {
  vitest: [
    {
      kind: 'internal',
      reason: 'They demand that the manual is complete. Fields, routes and options may be added.',
      tests: [
        'test/protocols/http/examples.test.ts > the examples in the HTTP reference match the actual responses',
        'test/protocols/http/openapi.test.ts > the OpenAPI description > matches the schemas: `npx vitest run test/protocols/http/openapi.test.ts -u` updates it',
        'test/sdk/middleware/migration.test.ts > the reference of the middleware lists every option',
      ],
    },
    {
      kind: 'internal',
      reason: 'It compares the whole list of routes, to which `POST /v1/usage` is added.',
      tests: [
        'test/protocols/http/problems.test.ts > a path > that is unknown is answered with the known ones',
      ],
    },
    {
      kind: 'internal',
      reason: 'They implement the internal source of the gauges, which has further methods.',
      tests: [
        'test/protocols/http/routes/metrics.test.ts > the reference of metrics > lists every metric with its type and labels',
        'test/protocols/http/routes/metrics.test.ts > cluster events are counted',
      ],
    },
    {
      kind: 'corrected',
      reason:
        'A check with a wrong timeout gets 400 by itself, and does not fail the others of its stream.',
      tests: [
        'test/protocols/http/stream/check-streams.test.ts > a line with a check without a timeout ends the stream, and counts nothing',
      ],
    },
    {
      kind: 'corrected',
      reason: 'A sliding window is free one period after its last use.',
      tests: [
        'test/protocols/http/quota-window.test.ts > RateLimit has the time until more is available: {"rate":"5/m","algorithm":"sliding-window"} after 5',
      ],
    },
    {
      kind: 'corrected',
      reason:
        'After a silent stream, the next check does not use a silent connection, and so it counts.',
      tests: ['test/sdk/client/stream/streams.test.ts > a stream that goes silent is replaced'],
    },
    {
      kind: 'corrected',
      reason:
        'The client logs when it begins and ends to fail, with other words. The middleware does not repeat that.',
      tests: [
        'test/sdk/fetch/rate-limit.slow.test.ts > calls onDenied and onUnavailable, and warns once about a failure',
        'test/sdk/middleware/compare.test.ts > a warning says that the node of a client does not compare',
        'test/sdk/middleware/features.test.ts > Express 4 > reports requests that pass without a limit, and errors of the app directly',
        'test/sdk/middleware/features.test.ts > Express 4 > reports requests that pass without a limit, and errors of the app in a promise',
        'test/sdk/middleware/features.test.ts > Express 4 reports once that a client fails, however many limits use it',
        'test/sdk/middleware/features.test.ts > Express 5 > reports requests that pass without a limit, and errors of the app directly',
        'test/sdk/middleware/features.test.ts > Express 5 > reports requests that pass without a limit, and errors of the app in a promise',
        'test/sdk/middleware/features.test.ts > Express 5 reports once that a client fails, however many limits use it',
        'test/sdk/middleware/features.test.ts > Fastify > reports requests that pass without a limit, and errors of the app directly',
        'test/sdk/middleware/features.test.ts > Fastify > reports requests that pass without a limit, and errors of the app in a promise',
        'test/sdk/middleware/features.test.ts > Fastify reports once that a client fails, however many limits use it',
      ],
    },
  ],
  'long vitest': [],
  pytest: [
    {
      kind: 'corrected',
      reason: 'A valid response can be longer than 1 MiB, so the client reads up to 4 MiB.',
      tests: [
        'clients/python/tests/test_client.py > test_reads_what_proxies_send[parts6-bad_answer]',
      ],
    },
    {
      kind: 'corrected',
      reason:
        'The client logs when it begins and ends to fail, with other words. The middleware does not repeat that.',
      tests: [
        'clients/python/tests/test_middleware.py > test_answers_503_and_warns_if_it_fails_closed[get_asgi]',
        'clients/python/tests/test_middleware.py > test_answers_503_and_warns_if_it_fails_closed[get_wsgi]',
      ],
    },
  ],
  'go test': [],
}

/** For a changed internal name that would keep other tests from running. */
export const REPAIRS: readonly Repair[] = []

/** A run in which fewer tests pass has lost files. */
export const PASSED_MIN: Readonly<Record<Runner, number>> = {
  vitest: 1_280,
  'long vitest': 210,
  pytest: 50,
  'go test': 18,
}
