import { randomUUID } from 'node:crypto'
import type { Pacer } from '../../base/pacer.ts'
import { SlowKeyScan } from '../../core/limiter/restore/slow-keys.ts'
import { defineQuery, type NodeReport } from '../../runtime/cluster/cluster-queries.ts'
import {
  isBoolean,
  isCount,
  isNumber,
  isText,
  orNull,
  withFields,
} from '../../runtime/cluster/node-reports.ts'
import { ANSWER_MS } from '../state-query.ts'
import { ClusterNotReadyError, changingError, noAnswerError } from './backup-error.ts'
import { encodeCounts, RECORD_BYTES_MAX } from './backup-format.ts'
import type { SurveyRuntime } from './member-survey.ts'

/** Rows of one step, which takes about a millisecond. Their keys are one record. */
const STEP_ROWS = 1_024
/** A report ends after this many steps, even if it is not full. */
const REPORT_STEPS_MAX = 8
/** In base64, they leave room for the other fields of a report. */
const REPORT_BYTES_MAX = 42 * 1024
/** Backups in which a node takes part at the same time. A further one ends the oldest. */
const EXPORTS_MAX = 4
/** The reader of a backup may be slow. After this time it has probably ended. */
const IDLE_MS = 120_000

interface PageQuestion {
  readonly exportId: string
  /** The number of the page, from 0. */
  readonly page: number
  readonly view: number
}

interface Page {
  /** In base64. The last one may continue on the next page. */
  readonly records: readonly string[]
  readonly isContinued: boolean
  readonly isLast: boolean
  readonly keys: number
  readonly retentionMs: number
}

const PAGE = defineQuery({
  subject: 'counts for a backup',
  isQuestion: withFields<PageQuestion>({ exportId: isText, page: isCount, view: isNumber }),
  // Null if the member has another ring, or has forgotten the export.
  isReport: orNull(
    withFields<Page>({
      records: (value) => Array.isArray(value) && value.every(isText),
      isContinued: isBoolean,
      isLast: isBoolean,
      keys: isCount,
      retentionMs: isCount,
    }),
  ),
  timeoutMs: ANSWER_MS,
})

interface Export {
  readonly scan: SlowKeyScan
  nextPage: number
  /** The part of the last record that had no room on its page. */
  rest: Buffer
  askedMs: number
}

/** Contents of records, and what they add to the summary. */
export interface ExportedCounts extends Pick<Page, 'keys' | 'retentionMs'> {
  readonly records: readonly Buffer[]
}

/**
 * Each member gives the counts of the keys that it owns, so a backup has each key once, with its latest
 * use. The node that writes the backup asks for one page at a time, and no node keeps more than that.
 */
export class CountExports {
  readonly #runtime: SurveyRuntime
  readonly #pacer: Pacer
  readonly #exports = new Map<string, Export>()

  constructor(runtime: SurveyRuntime, pacer: Pacer) {
    this.#runtime = runtime
    this.#pacer = pacer
    runtime.queries.answer(PAGE, (question) => this.#answer(question))
    runtime.driver.onUpkeep((nowMs) => {
      for (const [id, { askedMs }] of this.#exports)
        if (nowMs - askedMs > IDLE_MS) this.#exports.delete(id)
    })
  }

  /** The keys that a member owns on the ring `view`. Throws `ClusterNotReadyError`. */
  async *read(member: NodeReport<unknown>, view: number): AsyncGenerator<ExportedCounts, void> {
    const exportId = randomUUID()
    let begun: Buffer = NO_BYTES
    for (let page = 0; ; page++) {
      const { reports } = await this.#runtime.queries.ask(PAGE, { exportId, page, view }, member.id)
      const value = reports[0]?.value
      if (value === undefined) throw noAnswerError([member.node])
      if (value === null) throw changingError()
      const records = value.records.map((text, at) => {
        return Buffer.concat([at === 0 ? begun : NO_BYTES, Buffer.from(text, 'base64')])
      })
      if (records.some(({ length }) => length > RECORD_BYTES_MAX)) throw tooLargeError(member.node)
      begun = (value.isContinued && records.pop()) || NO_BYTES
      yield { records, keys: value.keys, retentionMs: value.retentionMs }
      if (value.isLast) return
    }
  }

  async #answer({ exportId, page, view }: PageQuestion): Promise<Page | null> {
    const { driver } = this.#runtime
    if (page === 0) this.#begin(exportId)
    const running = this.#exports.get(exportId)
    const isExpected = driver.core.replica.membership.placement.view === view
    const result = isExpected && running?.nextPage === page ? await this.#nextPage(running) : null
    if (result === null || result.isLast) this.#exports.delete(exportId)
    return result
  }

  #begin(exportId: string): void {
    const { driver } = this.#runtime
    const { placement, self } = driver.core.replica.membership
    const scan = new SlowKeyScan(driver.core.limiter, (hi) => placement.owner(hi) === self.id)
    const [oldest] = this.#exports.keys()
    if (oldest !== undefined && this.#exports.size >= EXPORTS_MAX) this.#exports.delete(oldest)
    this.#exports.set(exportId, { scan, nextPage: 0, rest: NO_BYTES, askedMs: driver.timeMs() })
  }

  async #nextPage(running: Export): Promise<Page> {
    const { driver } = this.#runtime
    running.nextPage += 1
    running.askedMs = driver.timeMs()
    const page = { records: [] as string[], isLast: false, keys: 0, retentionMs: 0 }
    let room = REPORT_BYTES_MAX
    const readNext = () => {
      const read = running.scan.next(STEP_ROWS, driver.timeMs())
      page.isLast = read === undefined
      page.keys += read?.keys ?? 0
      page.retentionMs = Math.max(page.retentionMs, read?.retentionMs ?? 0)
      running.rest = encodeCounts(read?.counts ?? [])
    }
    for (let step = 0; step < REPORT_STEPS_MAX && room > 0 && !page.isLast; step++) {
      if (running.rest.length === 0) await this.#pacer.run(readNext)
      const fitting = running.rest.subarray(0, room)
      running.rest = running.rest.subarray(room)
      room -= fitting.length
      if (fitting.length > 0) page.records.push(fitting.toString('base64'))
    }
    return { ...page, isContinued: running.rest.length > 0 }
  }
}

const NO_BYTES: Buffer = Buffer.alloc(0)

function tooLargeError(node: string): ClusterNotReadyError {
  const message = `a key at ${node} has the counts of too many former nodes: try again when they are summarised, some minutes after the last deployment`
  return new ClusterNotReadyError(message, { isLasting: true })
}
