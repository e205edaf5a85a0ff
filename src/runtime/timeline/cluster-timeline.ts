import type { ClusterQueries } from '../cluster/cluster-queries.ts'
import {
  byTime,
  type CopiedEvent,
  copyOf,
  type DescribedEvent,
  EVENTS_KEPT_MS,
  eventsSince,
  fitIntoMessage,
  mergeCopies,
  parseCopies,
} from './copied-events.ts'
import type { Timeline } from './timeline.ts'

const SUBJECT = 'timeline'
const TIMEOUT_MS = 500
const COPY_INTERVAL_MS = 60_000
/** A new member is linked with all others after this time. */
const JOIN_MS = 2_000
/** Events are recorded up to some minutes after their time, and clocks differ. */
const OVERLAP_MS = 15 * 60_000

export interface EventList {
  /** The earliest comes first. */
  readonly events: readonly DescribedEvent[]
  /** The nodes that have not answered. What only they have seen lately is missing. */
  readonly missing: readonly string[]
}

/** The asking node has the events of these nodes from before `sinceMs`. Others send all of theirs. */
interface Question {
  readonly nodes: readonly string[]
  readonly sinceMs: number
}

export interface ClusterTimelineDependencies {
  /** The id of this node. */
  readonly self: string
  readonly timeline: Timeline
  readonly queries: Pick<ClusterQueries, 'ask' | 'report'>
  /** The changes of limits, which all nodes know. */
  readonly changes: (countMax: number) => readonly DescribedEvent[]
  readonly nowMs: () => number
}

/** Copies what all nodes have seen, so that it outlasts each of them. */
export class ClusterTimeline {
  readonly #dependencies: ClusterTimelineDependencies
  #question: Question = { nodes: [], sinceMs: 0 }
  #dueMs: number

  constructor(dependencies: ClusterTimelineDependencies) {
    this.#dependencies = dependencies
    this.#dueMs = dependencies.nowMs() + JOIN_MS
    dependencies.queries.report(SUBJECT, (question) => this.#report(question))
  }

  /** Returns the latest events of the last `forMs`. */
  async list(count: number, forMs = EVENTS_KEPT_MS): Promise<EventList> {
    const { timeline, changes, nowMs } = this.#dependencies
    const missing = await this.#copy()
    const events = eventsSince([...timeline.copies, ...changes(count)], nowMs() - forMs)
    const latest = events.toSorted(byTime).slice(-count)
    return { events: latest.map(({ time, type, text }) => ({ time, type, text })), missing }
  }

  /** A member has joined or returned. It may know what happened meanwhile. */
  copySoon(): void {
    this.#dueMs = Math.min(this.#dueMs, this.#dependencies.nowMs() + JOIN_MS)
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    if (nowMs >= this.#dueMs) void this.#copy()
  }

  /** Returns the nodes that have not answered. */
  async #copy(): Promise<readonly string[]> {
    const { timeline, queries, nowMs } = this.#dependencies
    const askedMs = nowMs()
    this.#dueMs = askedMs + COPY_INTERVAL_MS
    const { reports, missing } = await queries.ask(SUBJECT, this.#question, TIMEOUT_MS)
    this.#question = { nodes: reports.map(({ id }) => id), sinceMs: askedMs - OVERLAP_MS }
    const reported = reports.flatMap(({ value }) => parseCopies(value))
    timeline.addCopies(reported, nowMs())
    return missing
  }

  #report(question: unknown): readonly CopiedEvent[] {
    const { self, timeline, nowMs } = this.#dependencies
    const { nodes, sinceMs } = Object(question) as Question
    const isKnown = Array.isArray(nodes) && nodes.includes(self)
    const fromMs = isKnown && sinceMs > 0 && sinceMs < nowMs() ? sinceMs : 0
    const own = eventsSince(timeline.events, fromMs).map(copyOf)
    return fitIntoMessage(mergeCopies([...eventsSince(timeline.copies, fromMs), ...own], nowMs()))
  }
}
