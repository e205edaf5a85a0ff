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
      reason:
        'It compares the whole text of the description, which has the new values `at_once` and `bounded`. Only rules with `overshoot` answer with them.',
      tests: [
        'test/protocols/http/openapi.test.ts > the OpenAPI description > matches the schemas: `npx vitest run test/protocols/http/openapi.test.ts -u` updates it',
      ],
    },
    {
      kind: 'corrected',
      reason:
        'They expect that a preflight is judged by its response. An allowance per minute limits preflights instead.',
      tests: [
        'test/sdk/middleware/preflights.test.ts > preflights with the content "work" and no type get [200,200,200,429]',
        'test/sdk/middleware/preflights.test.ts > weir/fetch counts preflights that get content without a type',
        'test/sdk/middleware/preflights.test.ts > preflights count if their client leaves before a handler sends content',
      ],
    },
    {
      kind: 'corrected',
      reason: 'It expects that a preflight without a key passes a block.',
      tests: ['test/sdk/fetch/rate-limit.slow.test.ts > lets skipped requests and preflights pass'],
    },
    {
      kind: 'internal',
      reason: 'It calls the class `Preflights`, which the package does not export.',
      tests: [
        'test/sdk/middleware/preflights.test.ts > a preflight with a long key is checked, so that the key is not kept',
      ],
    },
    {
      kind: 'internal',
      reason:
        'It looks for the new options `origins` and `onFailure` in the reference of the release.',
      tests: [
        'test/sdk/middleware/migration.test.ts > the reference of the middleware lists every option',
      ],
    },
  ],
  'long vitest': [
    {
      kind: 'corrected',
      reason: 'It expects hits that are derived from the share of a side, which refuses new users.',
      tests: [
        'test/sdk/stores/express-rate-limit.slow.test.ts > in a network split, a side with a third of the nodes counts each hit three times',
      ],
    },
    {
      kind: 'corrected',
      reason:
        'They expect that a refund from outside the request is dropped. It may return a permit that another process has taken.',
      tests: ['Express 4', 'Express 5', 'Fastify', 'Fastify with HTTP/2'].flatMap((server) =>
        ['client', 'node'].map(
          (source) =>
            `test/sdk/middleware/outcome/request-endings.slow.test.ts > ${server} with a ${source}: count and permits > a permit that the app refunds itself returns once`,
        ),
      ),
    },
  ],
  pytest: [
    {
      kind: 'corrected',
      reason: 'It expects an error for a `date`, which is a valid billing day.',
      tests: ['clients/python/tests/test_client.py > test_names_a_descriptor_that_is_no_text'],
    },
    {
      kind: 'corrected',
      reason:
        'They expect that a preflight is judged by its response. An allowance per minute limits preflights instead.',
      tests: [
        'clients/python/tests/test_cors.py > test_a_handler_for_options_stays_limited[flask, cors-preflight]',
        'clients/python/tests/test_cors.py > test_a_handler_for_options_stays_limited[cors, flask-preflight]',
        'clients/python/tests/test_cors.py > test_an_endless_response_to_a_preflight_is_ended',
      ],
    },
    {
      kind: 'corrected',
      reason:
        'They expect that the middleware calls the application for the CORS fields of a first refusal. A refused request runs nothing, and `origins` gives these fields.',
      tests: [
        'clients/python/tests/test_cors.py > test_only_an_allowed_origin_reads_a_denial_without_a_preflight[flask, cors]',
        'clients/python/tests/test_cors.py > test_only_an_allowed_origin_reads_a_denial_without_a_preflight[cors, flask]',
        'clients/python/tests/test_cors.py > test_only_an_allowed_origin_reads_a_denial_without_a_preflight[starlette, cors]',
      ],
    },
    {
      kind: 'corrected',
      reason:
        'They expect 429 for the preflight of a used-up key if Django has no CORS handler, and no check, and so no block, if that handler is behind the limit.',
      tests: [
        'clients/python/tests/test_django.py > test_works_with_cors_in_either_order[layers0-False]',
        'clients/python/tests/test_django.py > test_works_with_cors_in_either_order[layers0-True]',
        'clients/python/tests/test_django.py > test_works_with_cors_in_either_order[layers1-False]',
        'clients/python/tests/test_django.py > test_works_with_cors_in_either_order[layers1-True]',
      ],
    },
    {
      kind: 'corrected',
      reason:
        'They expect that OPTIONS without a key and without `Origin` reaches the handler unchecked, past any block. Browsers always send `Origin`.',
      tests: [
        'clients/python/tests/test_middleware.py > test_does_not_ask_without_a_key_or_if_skipped[get_asgi]',
        'clients/python/tests/test_middleware.py > test_does_not_ask_without_a_key_or_if_skipped[get_wsgi]',
      ],
    },
  ],
  'go test': [
    {
      kind: 'corrected',
      reason:
        'It expects that OPTIONS without a key and without `Origin` reaches the handler unchecked, past any block. Browsers always send `Origin`.',
      tests: ['clients/go > TestPreflightWithoutKeyPasses'],
    },
    {
      kind: 'corrected',
      reason:
        'They expect that a preflight is judged by its response, and loses its body. An allowance per minute limits preflights instead.',
      tests: [
        'clients/go > TestAHandlerThatIgnoresTheMethodStaysLimited',
        'clients/go > TestAPreflightWithoutAKeyCarriesNoData',
      ],
    },
  ],
}

/** For a changed internal name that would keep other tests from running, a test that forbids new fields, or an unfaithful script. */
export const REPAIRS: readonly Repair[] = [
  // It counts the checks of a stream. A client also sends lines that withdraw checks at their deadline.
  { file: 'test/support/http/check-streams.ts', find: '[\\d.*', replace: '[\\d+,[1-9].*' },
  // Unlike a real node, this script charges for checks with cost 0.
  {
    file: 'clients/python/tests/test_cors.py',
    find: 'len(node.requests) <= LIMIT',
    replace: 'sum(check.get("cost") != 0 for _, check in node.requests) <= LIMIT',
  },
  {
    file: 'test/protocols/http/routes/check/usage.test.ts',
    find: 'remaining: 1_000 - used,',
    replace: 'remaining: 1_000 - used, previous: expect.anything(),',
  },
  {
    file: 'test/clients/scenarios.ts',
    find: 'expect(answer.usage).toEqual([',
    replace: 'expect(answer.usage).toMatchObject([',
  },
]

/** A run in which fewer tests pass has lost files. */
export const PASSED_MIN: Readonly<Record<Runner, number>> = {
  vitest: 1_280,
  'long vitest': 461,
  pytest: 173,
  'go test': 52,
}
