import type { Membership } from '../../cluster/membership/membership.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { type ClusterQueries, defineQuery } from '../runtime/cluster/cluster-queries.ts'
import { isText, isTimeMs, listOf, optional, withFields } from '../runtime/cluster/node-reports.ts'
import type { OnDefect } from '../runtime/defects.ts'
import {
  byTime,
  type CopiedEvent,
  copyOf,
  type DescribedEvent,
  EVENTS_KEPT_MS,
  eventsSince,
  fittingCount,
  isCopiedEvent,
  mergeCopies,
  withoutUnknownFields,
} from '../telemetry/timeline/copied-events.ts'
import type { Timeline } from '../telemetry/timeline/timeline.ts'

const COPY_INTERVAL_MS = 60_000
/** The time that a new member needs to connect to all others. */
const JOIN_MS = 2_000
/** Minimum time between two copies. When many nodes join, a copy for each would slow them down. */
const PAUSE_MS_MIN = 10_000
/**
 * A copy reaches back this far before the previous one, because a node may record an event minutes
 * after it happened, and because clocks differ.
 */
const OVERLAP_MS = 15 * 60_000
/** Maximum number of pages in one copy. They can hold all events that a node keeps. */
const PAGES_MAX = 20
/** In a large cluster, a node regularly copies the events of this many others, with their copies. */
const SOURCES = 2

export interface EventList {
  /** The earliest comes first. */
  readonly events: readonly DescribedEvent[]
  /** The nodes that have not answered. Recent events that only they know are not listed. */
  readonly missing: readonly string[]
}

interface Question {
  /**
   * The ids of the nodes that answered the previous copy. They send only events since `recentMs`.
   */
  readonly nodes: readonly string[]
  readonly recentMs: number
  /** Where the page begins. */
  readonly fromMs: number
}

interface Report {
  readonly events: readonly CopiedEvent[]
  /** Where the next page begins. Absent on the last page. */
  readonly nextMs?: number
}

const TIMELINE = defineQuery({
  subject: 'timeline',
  isQuestion: withFields<Question>({ nodes: listOf(isText), recentMs: isTimeMs, fromMs: isTimeMs }),
  isReport: withFields<Report>({ events: listOf(isCopiedEvent), nextMs: optional(isTimeMs) }),
  timeoutMs: 500,
})

export interface ClusterTimelineDependencies {
  readonly membership: Pick<Membership, 'self' | 'otherActiveMembers'> & {
    readonly mode: Pick<Membership['mode'], 'isLarge'>
  }
  readonly timeline: Timeline
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  /** The changes of limits, which all nodes know. */
  readonly changes: (countMax: number) => readonly DescribedEvent[]
  readonly nowMs: () => number
  /** Default: a defect ends the process. */
  readonly onDefect?: OnDefect
}

/** Copies the events of all nodes to this one, so that they remain when a node is gone. */
export class ClusterTimeline {
  readonly #dependencies: ClusterTimelineDependencies
  #copied: Omit<Question, 'fromMs'> = { nodes: [], recentMs: 0 }
  #askedMs = 0
  #dueMs: number

  constructor(dependencies: ClusterTimelineDependencies) {
    this.#dependencies = dependencies
    this.#dueMs = dependencies.nowMs() + JOIN_MS
    dependencies.queries.answer(TIMELINE, (question) => this.#report(question))
  }

  /** Returns the latest events of the last `forMs`. */
  async list(count: number, forMs = EVENTS_KEPT_MS): Promise<EventList> {
    const { timeline, changes, nowMs } = this.#dependencies
    const missing = await this.#copy()
    const events = eventsSince([...timeline.copies, ...changes(count)], nowMs() - forMs)
    const latest = events.toSorted(byTime).slice(-count)
    const described = latest.map(({ time, type, text, seenBy }) => {
      return { time, type, text, ...(seenBy !== undefined && { seenBy }) }
    })
    return { events: described, missing }
  }

  /**
   * Call it when a member joins or returns, because it may know events that this node has missed.
   */
  copySoon(): void {
    const soonMs = Math.max(this.#dependencies.nowMs() + JOIN_MS, this.#askedMs + PAUSE_MS_MIN)
    this.#dueMs = Math.min(this.#dueMs, soonMs)
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    if (nowMs >= this.#dueMs) this.#copy(this.#sources()).catch(this.#dependencies.onDefect)
  }

  /** This node and those with the next ids, so that events go round. Undefined: all nodes. */
  #sources(): readonly NodeId[] | undefined {
    const { membership } = this.#dependencies
    if (!membership.mode.isLarge) return undefined
    const { id: self } = membership.self
    const others = membership.otherActiveMembers()
    return [self, ...[...others.filter((id) => id > self), ...others].slice(0, SOURCES)]
  }

  /** Returns the nodes that have not answered. */
  async #copy(sources?: readonly NodeId[]): Promise<readonly string[]> {
    const { timeline, queries, nowMs } = this.#dependencies
    const askedMs = nowMs()
    this.#askedMs = askedMs
    this.#dueMs = askedMs + COPY_INTERVAL_MS
    const copied = this.#copied
    const absent = new Set<string>()
    let nodes: readonly string[] | undefined
    for (let fromMs = 0, page = 0; Number.isFinite(fromMs) && page < PAGES_MAX; page++) {
      const { reports, missing } = await queries.ask(TIMELINE, { ...copied, fromMs }, sources)
      for (const name of missing) absent.add(name)
      nodes = reports.map(({ id }): string => id).filter((id) => nodes?.includes(id) !== false)
      const events = reports.flatMap(({ value }) => value.events)
      timeline.addCopies(events.map(withoutUnknownFields), nowMs())
      const nextMs = reports.map(({ value }) => value.nextMs ?? Number.POSITIVE_INFINITY)
      fromMs = Math.max(fromMs + 1, Math.min(...nextMs))
    }
    this.#copied = { nodes: nodes ?? [], recentMs: askedMs - OVERLAP_MS }
    return [...absent]
  }

  #report({ nodes, recentMs, fromMs }: Question): Report {
    const { membership, timeline, nowMs } = this.#dependencies
    const sinceMs = Math.max(0, fromMs, nodes.includes(membership.self.id) ? recentMs : 0)
    // Earlier events of this node are among its copies.
    const recent = eventsSince(timeline.events, Math.max(sinceMs, this.#copied.recentMs))
    const own = recent.map((event) => copyOf(event, membership.self.name))
    const events = mergeCopies([...eventsSince(timeline.copies, sinceMs), ...own], nowMs())
    const count = fittingCount(events)
    const next = events[count]
    return { events: events.slice(0, count), ...(next && { nextMs: Date.parse(next.time) }) }
  }
}
