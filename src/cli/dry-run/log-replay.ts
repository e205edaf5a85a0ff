import { countText } from '../../base/terminal/count-text.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { usesAddress } from '../../rules/definition.ts'
import { isInternal } from '../access-log/client-address.ts'
import { type LoggedRequest, toRequestFacts } from '../access-log/logged-request.ts'
import { type AccessLog, readLogOrFail, type UnreadLines } from '../access-log/read-access-log.ts'
import { DryRun, type DryRunResult, KEYS_MAX } from './dry-run.ts'

/** Such rules are valid, but only for checks that name the rule and a key. */
const RULES_WITHOUT_KEY =
  'No rule has a key, so none applies to a request of a log: add for example key: "{ip}"'

/** The warning for a log that has only the address of a proxy: all clients look like one. */
const ONLY_PROXY = (address: string) =>
  `All requests come from ${address}, probably a proxy: let the server log the address of the client, nginx for example with $http_x_forwarded_for`

const WITHOUT_CLIENT =
  'no client address, which the rules need. Let the server log it, Envoy for example with %DOWNSTREAM_REMOTE_ADDRESS%'

const PERMITS_STAY =
  'A log does not say when requests end, so each holds its permit of concurrency until it expires'

export interface ReplayResult {
  /** The requests that were decided. */
  readonly requests: number
  readonly denied: number
  /** The totals in one line. Undefined if all requests were left out. */
  readonly summary: string | undefined
  /** What was left out, and why the result may mislead. */
  readonly notes: readonly string[]
}

/** Applies rules to all requests of a log, in order of time. Each call begins with unused limits. */
export type Replay = (
  book: RuleBook,
  onResult: (result: DryRunResult, request: LoggedRequest) => void,
) => Promise<ReplayResult>

/** Reads an access log once. `use` can replay it any number of times, one after the other. */
export async function withReplay<Result>(
  file: string,
  use: (replay: Replay) => Promise<Result>,
): Promise<Result> {
  const log = await readLogOrFail(file)
  try {
    return await use((book, onResult) => replay(log, book, onResult))
  } finally {
    await log.requests.close()
  }
}

async function replay(
  log: AccessLog,
  ...[book, onResult]: Parameters<Replay>
): Promise<ReplayResult> {
  const needsClient = book.definitions.some(usesAddress)
  let [requests, denied, unmatched, withoutClient] = [0, 0, 0, 0]
  /** The client of all requests, if it is one in an internal network. */
  let proxy: string | undefined
  let hasPermits = false
  let dryRun: DryRun | undefined
  for await (const request of log.requests.sorted()) {
    if (request.ip === undefined && needsClient) {
      withoutClient++
      continue
    }
    if (dryRun === undefined && isInternal(request.ip)) proxy = request.ip
    if (request.ip !== proxy) proxy = undefined
    dryRun ??= new DryRun(book, request.atMs, KEYS_MAX)
    const result = dryRun.checkRequest(toRequestFacts(request), request.atMs)
    requests++
    if (!result.allowed) denied++
    if (result.matched.length === 0 && result.denials.length === 0) unmatched++
    hasPermits ||= result.hasPermit === true
    onResult(result, request)
  }
  const totals = [
    countText(requests, 'request'),
    `${denied} would have been denied`,
    countText(unmatched, 'matches no rule', 'match no rule'),
  ]
  const excluded = countText(withoutClient, 'request has', 'requests have')
  const notes = [
    ...(withoutClient > 0 ? [`Left out: ${excluded} ${WITHOUT_CLIENT}`] : []),
    ...(proxy !== undefined && requests > 1 && needsClient ? [ONLY_PROXY(proxy)] : []),
    ...unreadLinesText(log.unread),
    ...(hasPermits ? [PERMITS_STAY] : []),
    ...(book.definitions.every(({ key }) => key === undefined) ? [RULES_WITHOUT_KEY] : []),
  ]
  // If no request was decided, "0 would have been denied" would be wrong.
  const summary = requests > 0 || withoutClient === 0 ? totals.join(', ') : undefined
  return { requests, denied, summary, notes }
}

function unreadLinesText({ count, examples }: UnreadLines): string[] {
  if (count === 0) return []
  const lines = countText(count, 'line was', 'lines were')
  return [`${lines} not understood and left out:`, ...examples.map((example) => `  ${example}`)]
}
