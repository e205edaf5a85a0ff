import { renderError } from '../../../base/documents/diagnostic.ts'
import { countText } from '../../../base/terminal/count-text.ts'
import type { ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { queryReader } from '../../../rules/matching/field-readers.ts'
import type { RequestFacts } from '../../../rules/matching/request-facts.ts'
import { type AppliedRule, DryRun, type DryRunResult } from '../../dry-run/dry-run.ts'
import { loadTest, type TestRequest, type TimedRequest } from '../../dry-run/test-file.ts'
import { loadRulesOrFail } from './rules.ts'

const KEYS_MAX = 100_000

/**
 * `weir rules test`: decides a list of requests at virtual times and compares the results with the
 * expected ones.
 */
export async function testRules(
  { file, requests: testFile }: { readonly file: string; readonly requests: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const book = await loadRulesOrFail(file)
  const { scenarios, warnings } = await loadTest(testFile)
  for (const warning of warnings) terminal.printError(renderError(warning))
  const failures = scenarios.flatMap(({ startMs, requests }) => {
    const dryRun = new DryRun(book, startMs, KEYS_MAX)
    return requests.flatMap((timed) => findFailure(dryRun, timed) ?? [])
  })
  for (const failure of failures) terminal.print(failure)
  const count = scenarios.reduce((sum, { requests }) => sum + requests.length, 0)
  const total = countText(count, 'request')
  terminal.print(
    failures.length === 0
      ? `${total} as expected`
      : `${failures.length} of ${total} not as expected`,
  )
  return failures.length === 0 ? 'ok' : 'failure'
}

/** Describes the first repetition that is not decided as expected. */
function findFailure(dryRun: DryRun, { request, atMs, place }: TimedRequest): string | undefined {
  for (let time = 1; time <= (request.times ?? 1); time++) {
    const failure = describeFailure(runRequest(dryRun, request, atMs), request)
    if (failure !== undefined) return `${place} ${failure}${time > 1 ? ` (time ${time})` : ''}`
  }
  return undefined
}

function runRequest(dryRun: DryRun, request: TestRequest, atMs: number) {
  const { rule, key, cost, limits } = request
  const facts = factsOf(request)
  if (rule === undefined || key === undefined) return dryRun.checkRequest(facts, atMs)
  return dryRun.checkKey({ rule, key, cost, limits, descriptor: facts.descriptor }, atMs)
}

function describeFailure(result: DryRunResult | undefined, { expect, rule }: TestRequest) {
  if (result === undefined) return `rule ${JSON.stringify(rule)} is not defined`
  if (result.allowed === (expect === 'allow')) return undefined
  const { matched, denials, error } = result
  if (error !== undefined) return `expected allow, but the check is not valid: ${error}`
  if (!result.allowed) {
    const denying = denials.filter(({ isShadow }) => !isShadow)
    return `expected allow, but denied by ${denying.map(describeRule).join(' and ')}`
  }
  if (matched.length === 0) return 'expected deny, but no rule matches'
  return `expected deny, but allowed by ${matched.map(describeRule).join(' and ')}`
}

function describeRule({ rule, key, limits }: AppliedRule): string {
  return `${rule} for ${JSON.stringify(key)}${limits === undefined ? '' : ` (${limits})`}`
}

function factsOf(request: TestRequest): RequestFacts {
  const { method, path, host, ip } = request
  const reader = (values: Record<string, string> | undefined, lowerCase = false) => {
    const known = new Map(
      Object.entries(values ?? {}).map(([name, value]) => [
        lowerCase ? name.toLowerCase() : name,
        value,
      ]),
    )
    return (name: string) => known.get(name)
  }
  const pathQuery = queryReader(path)
  const query = reader(request.query)
  return {
    method,
    path,
    host,
    ip,
    header: reader(request.header, true),
    query: (name) => query(name) ?? pathQuery(name),
    cookie: reader(request.cookie),
    descriptor: reader(request.descriptor),
    domain: request.domain,
    descriptorKeys: Object.keys(request.descriptor ?? {}),
  }
}
