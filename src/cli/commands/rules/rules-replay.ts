import { countText } from '../../../base/terminal/count-text.ts'
import type { ExitCode } from '../../../base/terminal/exit-code.ts'
import { alignColumns, renderTable } from '../../../base/terminal/table.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { isTiered, type RuleDefinition } from '../../../rules/definition.ts'
import { isInternal } from '../../access-log/client-address.ts'
import { toRequestFacts } from '../../access-log/logged-request.ts'
import { readLogOrFail, type UnreadLines } from '../../access-log/read-access-log.ts'
import { DryRun, type DryRunResult, KEYS_MAX } from '../../dry-run/dry-run.ts'
import { LogComparison } from '../../dry-run/log-comparison.ts'
import { loadRulesOrFail } from './rules.ts'

/** Number of printed keys, those with the most denials. */
const TOP_KEYS_MAX = 10
/** Number of denied keys that are counted. If there are more, those with few denials are dropped. */
const DENIED_KEYS_MAX = 100_000

interface ReplayOptions {
  readonly file: string
  readonly log: string
  /** The status with which the logged limiter denies requests. */
  readonly deniedStatus?: number
}

const TOO_MANY_REQUESTS = 429

/** Such rules are valid, but only for checks that name the rule and a key. */
const RULES_WITHOUT_KEY =
  'No rule has a key, so none applies to a request of a log: add for example key: "{ip/32,64}"'

/** The warning for a log that has only the address of a proxy: all clients look like one. */
const ONLY_PROXY = (address: string) =>
  `All requests come from ${address}, probably a proxy: let the server log the address of the client, nginx for example with $http_x_forwarded_for`

const WITHOUT_CLIENT =
  'no client address, which the rules need. Let the server log it, Envoy for example with %DOWNSTREAM_REMOTE_ADDRESS%'

interface RuleTally {
  requests: number
  denied: number
  isShadow: boolean
}

/** Counts the decisions about the requests of a log. */
class ReplayReport {
  requests = 0
  denied = 0
  unmatched = 0
  /** Requests that were not decided, because the log does not say who sent them. */
  withoutClient = 0
  /** The client of all requests, if it is one in an internal network. */
  onlyProxy: string | undefined
  /** Whether a rule uses the address of the client. */
  readonly needsClient: boolean
  readonly tallies = new Map<string, RuleTally>()
  #denialsByKey = new Map<string, number>()

  constructor(needsClient: boolean) {
    this.needsClient = needsClient
  }

  addResult({ allowed, matched, denials }: DryRunResult): void {
    this.requests++
    if (!allowed) this.denied++
    if (matched.length === 0 && denials.length === 0) this.unmatched++
    for (const { rule, isShadow } of matched) this.#tally(rule, isShadow).requests++
    for (const { rule, key, isShadow } of denials) {
      const tally = this.#tally(rule, isShadow)
      tally.denied++
      // If the request lacks the key of this rule, it is missing in `matched`.
      if (!matched.some((applied) => applied.rule === rule)) tally.requests++
      const id = `${rule}\t${key}`
      this.#denialsByKey.set(id, (this.#denialsByKey.get(id) ?? 0) + 1)
    }
    if (this.#denialsByKey.size > DENIED_KEYS_MAX) {
      this.#denialsByKey = new Map(this.mostDenied(DENIED_KEYS_MAX / 2))
    }
  }

  mostDenied(count: number): [id: string, denials: number][] {
    return [...this.#denialsByKey].sort(([, a], [, b]) => b - a).slice(0, count)
  }

  #tally(rule: string, isShadow: boolean): RuleTally {
    const tally = this.tallies.get(rule) ?? { requests: 0, denied: 0, isShadow }
    this.tallies.set(rule, tally)
    return tally
  }
}

/** `weir rules replay`: applies the rules to the requests of an access log, in order of time. */
export async function replayLog(
  { file, log, deniedStatus }: ReplayOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const book = await loadRulesOrFail(file)
  const report = new ReplayReport(book.definitions.some(usesAddress))
  const comparison = new LogComparison(deniedStatus ?? TOO_MANY_REQUESTS)
  const { requests, unread } = await readLogOrFail(log)
  let dryRun: DryRun | undefined
  for await (const request of requests) {
    if (request.ip === undefined && report.needsClient) {
      report.withoutClient++
      continue
    }
    if (dryRun === undefined && isInternal(request.ip)) report.onlyProxy = request.ip
    if (request.ip !== report.onlyProxy) report.onlyProxy = undefined
    dryRun ??= new DryRun(book, request.atMs, KEYS_MAX)
    const result = dryRun.checkRequest(toRequestFacts(request), request.atMs)
    report.addResult(result)
    comparison.add(result, request.status)
  }
  for (const line of reportLines(report, unread, terminal)) terminal.print(line)
  if (book.definitions.every(({ key }) => key === undefined)) terminal.print(RULES_WITHOUT_KEY)
  if (deniedStatus !== undefined || comparison.hasDenials) {
    for (const line of comparison.lines(terminal)) terminal.print(line)
  }
  return 'ok'
}

/** Whether the rule applies to requests by the address of their client. */
function usesAddress({ match, key, onMissingKey, limits }: RuleDefinition): boolean {
  if (key === undefined) return false
  const templates = [key, onMissingKey, isTiered(limits) ? limits.template : undefined]
  const parts = templates.flatMap((one) => (typeof one === 'object' ? one.parts : []))
  const usesVariable = parts.some((part) => typeof part === 'object' && part.type === 'ip')
  return usesVariable || match?.client !== undefined
}

function reportLines(report: ReplayReport, unread: UnreadLines, terminal: Terminal): string[] {
  const { requests, denied, unmatched, withoutClient, onlyProxy, needsClient } = report
  const rows = [...report.tallies].map(([rule, tally]) => {
    return [rule, `${tally.requests}`, `${tally.denied}`, tally.isShadow ? 'shadow' : 'enforce']
  })
  const topKeys = report.mostDenied(TOP_KEYS_MAX)
  const summary = [
    countText(requests, 'request'),
    `${denied} would have been denied`,
    countText(unmatched, 'matches no rule', 'match no rule'),
  ].join(', ')
  const excluded = countText(withoutClient, 'request has', 'requests have')
  return [
    // If no request was decided, "0 would have been denied" would be wrong.
    ...(requests > 0 || withoutClient === 0 ? [summary] : []),
    ...(withoutClient > 0 ? [`Left out: ${excluded} ${WITHOUT_CLIENT}`] : []),
    ...(onlyProxy === undefined || requests === 1 || !needsClient ? [] : [ONLY_PROXY(onlyProxy)]),
    ...unreadLinesText(unread),
    ...(rows.length > 0
      ? ['', ...renderTable(['RULE', 'REQUESTS', 'DENIED', 'MODE'], rows, terminal)]
      : []),
    ...(topKeys.length > 0
      ? [
          '',
          terminal.bold('Most denied keys'),
          ...alignColumns(topKeys.map(([id, count]) => deniedKeyRow(id, count))),
        ]
      : []),
  ]
}

function unreadLinesText({ count, examples }: UnreadLines): string[] {
  if (count === 0) return []
  const lines = countText(count, 'line was', 'lines were')
  return [`${lines} not understood and left out:`, ...examples.map((example) => `  ${example}`)]
}

function deniedKeyRow(id: string, count: number): string[] {
  const tab = id.indexOf('\t')
  return [`  ${id.slice(0, tab)}`, JSON.stringify(id.slice(tab + 1)), `${count}`]
}
