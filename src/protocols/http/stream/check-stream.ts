import type { Duplex } from 'node:stream'
import type { ErrorObject } from 'ajv'
import type { RuleCheckResult } from '../../../rules/evaluation/rule-answer.ts'
import { type Priority, parsePriority } from '../../../rules/priority.ts'
import { OVERLOADED_REJECTION } from '../../../runtime/checks/check-shedding.ts'
import type { Checks } from '../../../runtime/checks/checks.ts'
import type { LateCallers } from '../../server/callers/late-callers.ts'
import { type Problem, ProblemError, problem } from '../../server/problem.ts'
import {
  BATCH_BODY_BYTES_MAX,
  BATCH_CHECKS_MAX,
  DRAINING_RETRY_AFTER_S,
  STREAM_PENDING_MAX,
} from '../../server/resource-limits.ts'
import { validatorOf } from '../client-validators.ts'
import { DRAINING_PROBLEM } from '../draining.ts'
import { INTERNAL_PROBLEM, type InternalErrorListener } from '../errors/error-handler.ts'
import { invalidRequest } from '../errors/field-error.ts'
import type { RateLimitHeaders } from '../rate-limit-headers.ts'
import { rejectionHeaders } from '../routes/answers/send-result.ts'
import { toCheckInput, withSteps } from '../routes/check/check-input.ts'
import { type AnyCheck, type SingleCheck, TIMEOUT_MS_MAX } from '../routes/check/check-schema.ts'
import type { RecentChecks } from '../routes/check/recent-checks.ts'
import { NO_ID, parseLine, type ReceivedCheck, withoutWithdrawn } from './check-line.ts'
import { CLOSING, LineReader } from './protocol.ts'
import { ResultWriter } from './result-writer.ts'

/**
 * The answers to a line with this many checks leave together, if all come within `LINGER_MS`. A write
 * costs as much as ten checks, and a client that gets its answers in pieces sends smaller lines.
 */
const LINGER_CHECKS_MIN = 8
const LINGER_MS = 3
/**
 * How long a client has to end its side of the stream, after the last answer has left. Closing at once
 * would reset a connection with a line on its way, and the client could lose answers.
 */
const END_TIMEOUT_MS = 250

export interface CheckStreamDependencies {
  readonly checks: Pick<Checks, 'check' | 'atOnce'>
  readonly recentChecks: RecentChecks
  readonly headers: RateLimitHeaders
  readonly onInternalError: InternalErrorListener
  /** Whether the node is too busy for a check of this stream. */
  readonly isShed: (priority: Priority) => boolean
  /** Absent: no check is late. */
  readonly lateCallers?: LateCallers
}

/**
 * Answers the checks of one stream. Each gets what `POST /v1/check` would answer, as soon as it is
 * decided. A check that waits for another node delays others by at most `LINGER_MS`.
 */
export class CheckStream {
  readonly #socket: Duplex
  readonly #dependencies: CheckStreamDependencies
  readonly #lines = new LineReader(BATCH_BODY_BYTES_MAX)
  /** Results that are not written yet. */
  readonly #results = new ResultWriter()
  /** Checks that wait for other nodes. */
  #pending = 0
  /** Present while the results of a large line wait for those of its forwarded checks. */
  #lingerTimer: NodeJS.Timeout | undefined
  /** What has arrived late, while the node finds out whether the client still listens. */
  #lateChunks: Buffer[] | undefined
  #isFlushPlanned = false
  #phase: 'open' | 'closing' | 'closed' = 'open'
  #lastLineMs = performance.now()

  constructor(socket: Duplex, dependencies: CheckStreamDependencies) {
    this.#socket = socket
    this.#dependencies = dependencies
    socket
      .on('data', (chunk: Buffer) => this.#onData(chunk))
      .on('drain', () => this.#flush())
      // The client sends no more, but may still read.
      .on('end', () => this.#lateChunks === undefined && this.close())
  }

  /** Whether a check that has arrived still lacks its answer. */
  get isBusy(): boolean {
    return this.#pending > 0 || this.#isFlushPlanned || this.#lateChunks !== undefined
  }

  /** Time since the last complete line. 0 while checks wait for other nodes. */
  idleMs(nowMs: number): number {
    return this.#pending > 0 ? 0 : nowMs - this.#lastLineMs
  }

  /** Asks the client to end the stream. Its checks are still decided. */
  askToEnd(): void {
    if (this.#phase !== 'open') return
    this.#phase = 'closing'
    this.#write(`"${CLOSING}"\n`)
  }

  /** Decides no more checks, and ends the stream when those in flight are answered. */
  close(): void {
    this.askToEnd()
    this.#phase = 'closed'
    this.#flush()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  #onData(chunk: Buffer): void {
    const { lateCallers } = this.#dependencies
    if (this.#lateChunks !== undefined) this.#lateChunks.push(chunk)
    else if (lateCallers?.isLate(this.#socket)) void this.#readLate([chunk], lateCallers)
    else this.#read(chunk)
  }

  async #readLate(chunks: Buffer[], lateCallers: LateCallers): Promise<void> {
    this.#lateChunks = chunks
    const listens = await lateCallers.stillListens(this.#socket, () => this.askToEnd())
    this.#lateChunks = undefined
    if (!listens) return
    this.#read(Buffer.concat(chunks))
    if (this.#socket.readableEnded) this.close()
  }

  #read(chunk: Buffer): void {
    if (this.#socket.writableEnded) return
    const lines: (readonly ReceivedCheck[])[] = []
    let mistake: Error | undefined
    try {
      for (const line of this.#lines.readBytes(chunk)) lines.push(parseLine(line))
    } catch (error) {
      mistake = error as Error
    }
    for (const checks of withoutWithdrawn(lines)) {
      this.#lastLineMs = performance.now()
      this.#dependencies.checks.atOnce(() => {
        for (const check of checks) this.#start(check)
      })
      if (checks.length >= LINGER_CHECKS_MIN && this.#pending > 0) this.#linger()
    }
    if (mistake !== undefined) {
      const detail = `The stream is closed, because ${mistake.message}.`
      this.#line().addProblem(NO_ID, problem('invalid_request', detail), {})
      this.#socket.removeAllListeners('data')
      this.#phase = 'closed'
    }
    if (this.#lingerTimer === undefined || this.#pending >= STREAM_PENDING_MAX) this.#flush()
  }

  #start([id, timeoutMs, body, priorityText, traceparent, checkId]: ReceivedCheck): void {
    const { checks, isShed } = this.#dependencies
    const priority = typeof priorityText === 'string' ? parsePriority(priorityText) : undefined
    if (this.#phase === 'closed') {
      this.#line().addProblem(id, DRAINING_PROBLEM, { 'retry-after': `${DRAINING_RETRY_AFTER_S}` })
      return
    }
    if (isShed(priority ?? 'normal')) {
      const headers = rejectionHeaders(OVERLOADED_REJECTION, priority ?? 'normal')
      this.#line().addProblem(id, problem('overloaded', OVERLOADED_REJECTION.detail), headers)
      return
    }
    try {
      const mistake = isTimeout(timeoutMs) ? findMistake(body) : TIMEOUT_PROBLEM
      if (mistake !== undefined) {
        this.#line().addProblem(id, mistake, {})
        return
      }
      const check = body as SingleCheck
      const context = {
        timeoutMs: timeoutMs as number,
        traceparent: typeof traceparent === 'string' ? traceparent : undefined,
        priority,
      }
      const input = toCheckInput(check, context)
      const result = checkId === undefined ? checks.check(input) : this.#checkOnce(checkId, input)
      if (result instanceof Promise) this.#await(id, check, result)
      else this.#add(id, check, result)
    } catch (defect) {
      this.#fail(id, defect)
    }
  }

  #checkOnce(checkId: unknown, input: Parameters<Checks['check']>[0]) {
    const { checks, recentChecks } = this.#dependencies
    return recentChecks.once(checkId, () => checks.check(input))
  }

  #await(id: number, check: SingleCheck, result: Promise<RuleCheckResult>): void {
    this.#pending += 1
    result.then(
      (decided) => this.#onDecided(id, check, decided),
      (defect) => this.#onDecided(id, check, { type: 'defect', defect }),
    )
  }

  #onDecided(
    id: number,
    check: SingleCheck,
    result: RuleCheckResult | { readonly type: 'defect'; readonly defect: unknown },
  ): void {
    this.#pending -= 1
    if (result.type === 'defect') this.#fail(id, result.defect)
    else this.#add(id, check, result)
    if (this.#pending === 0) this.#flush()
    else if (this.#lingerTimer === undefined) this.#flushSoon()
  }

  #add(id: number, check: SingleCheck, result: RuleCheckResult): void {
    if (result.type === 'rejected') {
      this.#line().addProblem(id, problem(result.code, result.detail), rejectionHeaders(result))
      return
    }
    const headers = this.#dependencies.headers.headersFor(result)
    this.#line().addAnswer(id, 'all' in check ? withSteps(result) : result, headers)
  }

  #fail(id: number, defect: unknown): void {
    this.#dependencies.onInternalError(defect)
    this.#line().addProblem(id, INTERNAL_PROBLEM, {})
  }

  #line(): ResultWriter {
    if (this.#results.count >= BATCH_CHECKS_MAX) this.#write(this.#results.takeLine())
    return this.#results
  }

  #linger(): void {
    this.#lingerTimer ??= setTimeout(() => this.#flush(), LINGER_MS)
  }

  /** The decisions of one frame of a peer are settled together, so they leave in one line. */
  #flushSoon(): void {
    if (this.#isFlushPlanned) return
    this.#isFlushPlanned = true
    process.nextTick(() => {
      this.#isFlushPlanned = false
      if (this.#lingerTimer === undefined) this.#flush()
    })
  }

  /** Reads no more while too many checks wait, or the client does not read its answers. */
  #flush(): void {
    const socket = this.#socket
    clearTimeout(this.#lingerTimer)
    this.#lingerTimer = undefined
    if (this.#results.count > 0) this.#write(this.#results.takeLine())
    if (this.#pending >= STREAM_PENDING_MAX || socket.writableNeedDrain) socket.pause()
    else if (socket.isPaused()) socket.resume()
    if (this.#phase === 'closed' && this.#pending === 0) this.#end()
  }

  #end(): void {
    if (this.#socket.writableEnded) return
    this.#socket.end(() => setTimeout(() => this.destroy(), END_TIMEOUT_MS).unref())
  }

  #write(line: string): void {
    if (this.#socket.writable) this.#socket.write(line)
  }
}

const TIMEOUT_PROBLEM = problem(
  'invalid_request',
  `A check needs a timeout from 1 to ${TIMEOUT_MS_MAX} ms after its id, as in [1,500,{"rule":"api","key":"a"}].`,
)

function isTimeout(ms: unknown): boolean {
  return typeof ms === 'number' && Number.isInteger(ms) && ms >= 1 && ms <= TIMEOUT_MS_MAX
}

/** The size comes first: the schema would list every error of a large body. */
function findMistake(body: unknown): Problem | undefined {
  if (body instanceof ProblemError) return body.problem
  const validate = validatorOf('body')
  if (!validate(body)) return invalidRequest(validate.errors as ErrorObject[], 'body')
  const check = body as AnyCheck
  if (!('checks' in check || 'keys' in check || check.explain === true)) return undefined
  return problem(
    'invalid_request',
    'A stream takes single checks: send "checks", "keys" and "explain" to POST /v1/check.',
  )
}
