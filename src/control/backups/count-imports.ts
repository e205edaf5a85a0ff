import { COUNT_NUMBERS_MAX, FRAME_ACTORS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { Counts, MergeResult } from '../../../crdt/counts.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Pacer } from '../../base/pacer.ts'
import { type KeyCounts, KeyCountsPacker } from '../../core/limiter/restore/key-counts.ts'
import { mergeRestored } from '../../core/limiter/restore/merge-restored.ts'
import { ruleOfSharedTable } from '../../core/limiter/tables/shared-table.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import { defineQuery } from '../../runtime/cluster/cluster-queries.ts'
import {
  isCount,
  isText,
  isTimeMs,
  listOf,
  oneOf,
  orNull,
  withFields,
} from '../../runtime/cluster/node-reports.ts'
import { ANSWER_MS } from '../state-query.ts'
import { InvalidBackupError, noAnswerError } from './backup-error.ts'
import { decodeCounts, encodeCounts } from './backup-format.ts'
import type { Survey, SurveyRuntime } from './member-survey.ts'
import { DROP_REASONS, type DroppedCounts, type DropReason, sumDropped } from './restore-report.ts'

/** A node merges a message in one step, which takes about a millisecond. A row always fits. */
const MESSAGE_BOUNDS = { numbersMax: COUNT_NUMBERS_MAX / 2, actorsMax: FRAME_ACTORS_MAX }
/** In base64, they leave room for the other fields of a question. */
const QUESTION_BYTES_MAX = 42 * 1024
/** Each message can add to the report, which has to fit into a frame, too. */
const QUESTION_MESSAGES_MAX = 32
/** Members that merge at the same time. More: this node has to send more at once. */
const PARALLEL_MEMBERS = 8

type Dropped = Omit<DroppedCounts, 'node'>

const MERGE = defineQuery({
  subject: 'counts of a backup',
  // The counts are the content of a record, in base64.
  isQuestion: withFields<{ counts: string; backupMs: number }>({
    counts: isText,
    backupMs: isTimeMs,
  }),
  // Null if the member cannot read them.
  isReport: orNull(
    listOf(withFields<Dropped>({ rule: isText, reason: oneOf(DROP_REASONS), counts: isCount })),
  ),
  timeoutMs: ANSWER_MS,
})

/** The messages for some members. */
interface Delivery {
  readonly members: readonly NodeId[]
  readonly packer: KeyCountsPacker
  readonly messages: Buffer[]
}

/** Sorts keys by their replicas. */
export class Deliveries {
  readonly #replicasOf: (hashHi: number) => readonly NodeId[]
  /** For the members that need all keys. */
  readonly #shared: Delivery
  readonly #byMember = new Map<NodeId, Delivery>()

  constructor({ members }: Survey, replicasOf: (hashHi: number) => readonly NodeId[]) {
    this.#replicasOf = replicasOf
    this.#shared = deliveryTo(members.filter(({ value }) => value.needsAllKeys).map(({ id }) => id))
    for (const { id, value } of members)
      if (!value.needsAllKeys) this.#byMember.set(id, deliveryTo([id]))
  }

  add(key: KeyCounts): void {
    if (this.#shared.members.length > 0) this.#shared.packer.add(key)
    if (this.#byMember.size === 0) return
    for (const id of this.#replicasOf(key.hi)) this.#byMember.get(id)?.packer.add(key)
  }

  get all(): readonly Delivery[] {
    return [this.#shared, ...this.#byMember.values()]
  }
}

function deliveryTo(members: readonly NodeId[]): Delivery {
  const messages: Buffer[] = []
  const packer = new KeyCountsPacker(MESSAGE_BOUNDS, (counts) => {
    messages.push(encodeCounts([counts]))
  })
  return { members, packer, messages }
}

/** Sends the counts of a backup to the replicas of their keys, which merge and confirm them. */
export class CountImports {
  readonly #runtime: SurveyRuntime
  readonly #pacer: Pacer

  constructor(runtime: SurveyRuntime, pacer: Pacer) {
    this.#runtime = runtime
    this.#pacer = pacer
    runtime.queries.answer(MERGE, async ({ counts, backupMs }) => {
      const messages = await pacer.run(() => readMessages(counts))
      if (messages === undefined) return null
      const dropped: Dropped[] = []
      for (const one of messages)
        dropped.push(...(await pacer.run(() => this.#merge(one, backupMs))))
      return dropped
    })
  }

  /** Resolves when each member has merged its keys. Throws `ClusterNotReadyError`. */
  async send({ all }: Deliveries, backupMs: number): Promise<DroppedCounts[]> {
    const dropped: DroppedCounts[] = []
    for (let at = 0; at < all.length; at += PARALLEL_MEMBERS) {
      const sending = all.slice(at, at + PARALLEL_MEMBERS).map((one) => this.#send(one, backupMs))
      // A further attempt must not begin while members still merge for this one.
      await Promise.allSettled(sending)
      dropped.push(...(await Promise.all(sending)).flat())
    }
    return sumDropped(dropped)
  }

  async #send({ members, packer, messages }: Delivery, backupMs: number): Promise<DroppedCounts[]> {
    const { driver, queries } = this.#runtime
    await this.#pacer.run(() => packer.flush())
    const dropped: DroppedCounts[] = []
    while (messages.length > 0) {
      const counts = takeQuestion(messages).toString('base64')
      const { reports } = await queries.ask(MERGE, { counts, backupMs }, members)
      for (const id of members) {
        const node = driver.core.replica.membership.record(id)?.name ?? id
        const report = reports.find((one) => one.id === id)?.value
        if (!report) throw noAnswerError([node])
        dropped.push(...report.map((one) => ({ ...one, node })))
      }
    }
    return sumDropped(dropped)
  }

  #merge(counts: Counts, backupMs: number): Dropped[] {
    const { driver } = this.#runtime
    const { limiter, replica } = driver.core
    const nowMs = driver.timeMs()
    const { result, corrected } = mergeRestored(limiter, counts, backupMs, nowMs)
    if (corrected.length > 0) {
      // Other replicas may not know the reason yet. Gossip sends only a node's own counts.
      const keys = corrected.map((place) => ({ hashHi: place.store.table.hi(place.row), ...place }))
      replica.pushCounts(keys, (rows) => limiter.countsOfRows(rows, nowMs))
      driver.flushSoon()
    }
    const table = counts.blocks[0]?.rule ?? ''
    const counter = ruleOfSharedTable(table) ?? table
    return droppedIn(result, limiter.tablesOf(counter) !== undefined)
      .filter(([, count]) => count > 0)
      .map(([reason, count]) => ({ rule: ruleNameOf(counter), reason, counts: count }))
  }
}

function readMessages(base64: string): Counts[] | undefined {
  try {
    return decodeCounts(Buffer.from(base64, 'base64'))
  } catch (error) {
    if (error instanceof InvalidBackupError) return undefined
    throw error
  }
}

/** Removes the first messages, at least one. */
function takeQuestion(messages: Buffer[]): Buffer {
  let bytes = 0
  const end = messages.findIndex(({ length }, at) => {
    bytes += length
    return at > 0 && (bytes > QUESTION_BYTES_MAX || at === QUESTION_MESSAGES_MAX)
  })
  return Buffer.concat(messages.splice(0, end < 0 ? messages.length : end))
}

function droppedIn(result: MergeResult, hasRule: boolean): [DropReason, number][] {
  const { foreign, dropped = 0, violations, future, expired } = result
  return [
    [hasRule ? 'other_limits' : 'unknown_rule', foreign - dropped + violations],
    ['table_full', dropped],
    ['future', future],
    ['expired', expired],
  ]
}
