import { Ajv } from 'ajv'
import { Type } from 'typebox'
import {
  type PrintableError,
  type Problem,
  quote,
  renderErrors,
  toPrintableError,
  type UnlocatedError,
} from '../../base/documents/diagnostic.ts'
import type { DiagnosticCode } from '../../base/documents/diagnostic-code.ts'
import { toSchemaErrors } from '../../base/documents/schema-errors.ts'
import { locateError } from '../../base/documents/yaml-document.ts'
import { readYamlFile } from '../../base/documents/yaml-file.ts'
import { CommandError } from '../../base/terminal/exit-code.ts'
import type { LimitsInput } from '../../rules/evaluation/rule-answer.ts'
import { canonicalAddress } from '../../rules/matching/ip-address.ts'
import { parseDuration } from '../../rules/values/duration.ts'
import { parseTimestamp } from '../../rules/values/timestamp.ts'

const REPETITIONS_MAX = 100_000
const DEFAULT_START = '2026-01-01T00:00:00Z'

const Text = Type.String({ title: 'text' })
const StringMap = Type.Unsafe<Record<string, string>>({
  type: 'object',
  title: 'a mapping of names to text',
  additionalProperties: { type: 'string', title: 'text' },
})

const Request = Type.Object(
  {
    at: Type.Optional(
      Type.String({
        title: 'a time since the start such as 0s, 500ms or 90s',
        pattern: '^(0|[1-9][0-9]*)(ms|s|m|h|d)$',
      }),
    ),
    rule: Type.Optional(Text),
    key: Type.Optional(Text),
    cost: Type.Optional(
      Type.Integer({ title: 'a whole number from 1', minimum: 1, maximum: 2 ** 32 - 1 }),
    ),
    limits: Type.Optional(Type.Unsafe<LimitsInput>({ title: 'limits such as [{ rate: 5000/m }]' })),
    method: Type.Optional(
      Type.String({
        title: 'an HTTP method such as GET',
        pattern: '^(?!(ANY|ALL)$)[A-Z][A-Z_-]*$',
      }),
    ),
    path: Type.Optional(
      Type.String({ title: 'a path such as /v1/items', pattern: '^(/|\\*$|[a-zA-Z]+://)' }),
    ),
    host: Type.Optional(Type.String({ title: 'a host such as shop.example', minLength: 1 })),
    ip: Type.Optional(Text),
    header: Type.Optional(StringMap),
    query: Type.Optional(StringMap),
    cookie: Type.Optional(StringMap),
    descriptor: Type.Optional(StringMap),
    domain: Type.Optional(Text),
    times: Type.Optional(
      Type.Integer({
        title: `a whole number from 1 to ${REPETITIONS_MAX}`,
        minimum: 1,
        maximum: REPETITIONS_MAX,
      }),
    ),
    expect: Type.Enum(['allow', 'deny'], {
      type: 'string',
      title: 'allow or deny',
      examples: ['allow'],
    }),
  },
  { title: 'a request with expect', additionalProperties: false },
)

const Requests = Type.Array(Request, {
  title: 'a list of requests',
  minItems: 1,
  examples: [[{ at: '0s', path: '/', expect: 'allow' }]],
})

const Scenario = Type.Object(
  { name: Type.Optional(Text), start: Type.Optional(Text), requests: Requests },
  { title: 'a scenario with requests', additionalProperties: false },
)

const TestFile = Type.Object(
  {
    start: Type.Optional(Text),
    requests: Type.Optional(Requests),
    scenarios: Type.Optional(Type.Array(Scenario, { title: 'a list of scenarios', minItems: 1 })),
  },
  { title: 'a mapping with requests or scenarios', additionalProperties: false },
)

type TestShape = Type.Static<typeof TestFile>
type ScenarioShape = Type.Static<typeof Scenario>
export type TestRequest = Type.Static<typeof Request>

const validate = new Ajv({ allErrors: true, verbose: true }).compile<TestShape>(TestFile)

/** Returns milliseconds. Unlike a duration in the rules, a time since the start may be 0. */
function parseOffsetMs(at: string | undefined): number | undefined {
  if (at === undefined) return undefined
  return /^0\D/.test(at) ? 0 : parseDuration(at)
}

/** Requests that start with unused limits. */
export interface TestScenario {
  readonly startMs: number
  readonly requests: readonly TimedRequest[]
}

export interface TimedRequest {
  readonly request: TestRequest
  readonly atMs: number
  /** For messages: the file with line and column. */
  readonly place: string
}

export interface LoadedTest {
  readonly scenarios: readonly TestScenario[]
  readonly warnings: readonly PrintableError[]
}

/** Reads the requests of `weir rules test`. Throws a `CommandError` with every error. */
export async function loadTest(file: string): Promise<LoadedTest> {
  const document = await readYamlFile(file)
  if (document.errors.length > 0) throw invalidFileError(file, document.errors)
  const located = (error: UnlocatedError) => locateError(document, error)
  const { value } = document
  if (!validate(value)) {
    const errors = (validate.errors ?? []).flatMap((error) =>
      toSchemaErrors(error, 'the test file'),
    )
    throw invalidFileError(file, errors.map(located))
  }
  const shapes = scenariosOf(value)
  const errors = shapes.flatMap(validateScenario)
  if (shapes.length === 0) {
    const message = 'missing property "requests": add a list of requests'
    errors.push({ path: [], at: 'value', code: 'missing_property', message })
  }
  if (errors.length > 0) throw invalidFileError(file, errors.map(located))
  const warnings: PrintableError[] = []
  const scenarios = shapes.map(({ path, scenario }): TestScenario => {
    const startMs = parseTimestamp(scenario.start ?? DEFAULT_START) ?? 0
    let sinceStartMs = 0
    const requests = scenario.requests.map((request, index): TimedRequest => {
      const requestPath = [...path, 'requests', `${index}`]
      const offsetMs = parseOffsetMs(request.at) ?? sinceStartMs
      if (offsetMs < sinceStartMs) {
        const message = `at ${request.at} is before the previous request, whose time counts: begin another scenario, or correct the time`
        const warning = valueError('time_reversed', [...requestPath, 'at'], message)
        warnings.push(toPrintableError(file, located(warning)))
      }
      sinceStartMs = Math.max(sinceStartMs, offsetMs)
      const { line, column } = document.locate(requestPath, 'value')
      return { request, atMs: startMs + sinceStartMs, place: `${file}:${line}:${column}` }
    })
    return { startMs, requests }
  })
  return { scenarios, warnings }
}

interface LocatedScenario {
  readonly path: readonly string[]
  readonly scenario: ScenarioShape
}

/** The requests of the file itself are the first scenario. */
function scenariosOf({ start, requests, scenarios = [] }: TestShape): LocatedScenario[] {
  const inherited = start === undefined ? {} : { start }
  return [
    ...(requests === undefined ? [] : [{ path: [], scenario: { ...inherited, requests } }]),
    ...scenarios.map((scenario, index) => {
      return { path: ['scenarios', `${index}`], scenario: { ...inherited, ...scenario } }
    }),
  ]
}

function validateScenario({ path, scenario }: LocatedScenario): UnlocatedError[] {
  const { start = DEFAULT_START, requests } = scenario
  const startErrors =
    parseTimestamp(start) === undefined
      ? [
          valueError(
            'time_malformed',
            [...path, 'start'],
            `start is not a time: write it like ${DEFAULT_START}`,
          ),
        ]
      : []
  return [
    ...startErrors,
    ...requests.flatMap((request, index) =>
      validateRequest([...path, 'requests', `${index}`], request),
    ),
  ]
}

function validateRequest(path: readonly string[], request: TestRequest): UnlocatedError[] {
  const { at, rule, key, cost, ip } = request
  const errors: UnlocatedError[] = []
  if (at !== undefined && parseOffsetMs(at) === undefined) {
    const message = `at ${JSON.stringify(at)} is longer than a year: shorten it`
    errors.push(valueError('duration_too_long', [...path, 'at'], message))
  }
  if (ip !== undefined && canonicalAddress(ip) === undefined) {
    const message = `ip must be an address such as 203.0.113.7, not ${quote(ip)}: correct it, or remove it for a request without an address`
    errors.push(valueError('address_malformed', [...path, 'ip'], message))
  }
  if ((rule === undefined) !== (key === undefined)) {
    errors.push(
      valueError('property_alone', path, 'rule and key belong together: give both or neither'),
    )
  }
  if (cost !== undefined && rule === undefined) {
    const message = 'cost needs a rule and a key: add them, or remove it'
    errors.push(valueError('property_alone', [...path, 'cost'], message))
  }
  return errors
}

function valueError(
  code: DiagnosticCode,
  path: readonly string[],
  message: string,
): UnlocatedError {
  return { path, at: 'value', code, message }
}

function invalidFileError(file: string, problems: readonly Problem[]): CommandError {
  const errors = renderErrors(problems.map((problem) => toPrintableError(file, problem)))
  const lines = ['the test file is not valid', ...errors.split('\n')]
  return new CommandError(lines, { exit: 'configuration' })
}
