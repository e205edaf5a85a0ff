import type { ClusterEvent } from '../../../cluster/event.ts'
import { EVIDENCE } from '../../../cluster/membership/evidence/evidence.ts'
import { type CopiedEvent, mergeCopies } from './copied-events.ts'
import {
  describe,
  type EventType,
  isLasting,
  LASTING,
  type LastingType,
  subjectOf,
  type TimelineEvent,
} from './timeline-event.ts'

/** A member that has failed and has not come back. */
export interface MissingMember {
  readonly id: string
  readonly name: string
  /** When it was declared dead, in UTC. */
  readonly since: string
}

type NewEvent = Omit<TimelineEvent, 'time'>

interface Lasting {
  readonly type: LastingType
  readonly name: string
  readonly sinceMs: number
  lastMs: number
}

/**
 * Maximum number of events of each type. The limit is per type, so that many refused keys cannot
 * displace other events.
 */
const TYPE_EVENTS_MAX = 1_000
/** While this many conditions are being tracked, further refused keys are not tracked. */
const REFUSED_MAX = 200
const MISSING_MAX = 100

/** What has happened in the cluster: as this node has seen it, and copies of what all have seen. */
export class Timeline {
  readonly #events: TimelineEvent[] = []
  #copies: readonly CopiedEvent[] = []
  /** The last event of each subject. */
  readonly #states = new Map<string, TimelineEvent>()
  readonly #lasting = new Map<string, Lasting>()
  readonly #counts = new Map<EventType, number>()
  readonly #listeners: ((type: EventType) => void)[] = []
  /** Increases with each change. */
  revision = 0

  /** Calls the listener for each new event. Those of an earlier run are not new. */
  subscribe(listener: (type: EventType) => void): void {
    this.#listeners.push(listener)
  }

  get events(): readonly TimelineEvent[] {
    return this.#events
  }

  /** The earliest comes first. */
  get copies(): readonly CopiedEvent[] {
    return this.#copies
  }

  addCopies(events: readonly CopiedEvent[], nowMs: number): void {
    const former = this.#copies
    this.#copies = mergeCopies([...former, ...events], nowMs)
    if (this.#copies.some((event, index) => event !== former[index])) this.revision += 1
  }

  /**
   * Adds the events of an earlier run. A condition that was open then counts as observed now, so it
   * ends after its pause unless it is observed again.
   */
  restore(events: readonly TimelineEvent[], nowMs: number): void {
    for (const event of events) this.#append(event)
    for (const [subject, { type, name, time }] of this.#states) {
      if (!isLasting(type)) continue
      this.#lasting.set(subject, { type, name, sinceMs: Date.parse(time), lastMs: nowMs })
    }
  }

  /** Does nothing if this is already the state of its subject. */
  add(event: NewEvent, atMs: number): void {
    const added = { time: new Date(atMs).toISOString(), ...event }
    const last = this.#states.get(subjectOf(event))
    if (last !== undefined && describe(last) === describe(added)) return
    this.#append(added)
    for (const listener of this.#listeners) listener(added.type)
  }

  /** Records the end of a condition that `add` has recorded. Does nothing if it is not open. */
  end(type: 'rules_refused', name: string, atMs: number): void {
    const isPresent = this.#states.get(subjectOf({ type, name }))?.type === type
    if (isPresent) this.add({ type: `${type}_ended`, name }, atMs)
  }

  isRunning(member: string): boolean {
    return this.#states.get(member)?.type === 'running'
  }

  onClusterEvent(event: ClusterEvent, nowMs: number): void {
    const isRemoved = event.type === 'member_ended' && EVIDENCE[event.evidence].isRemoval
    if (isRemoved && this.#states.has(event.id))
      this.add({ type: 'removed', id: event.id, name: event.name }, nowMs)
    // A new node learns of members that have failed before its start.
    if (event.type !== 'member' || event.isHearsay) return
    const { id, name, state } = event
    if (state === 'active') this.add({ type: 'running', id, name }, nowMs)
    else if (state === 'dead') this.add({ type: 'failed', id, name }, nowMs)
    // A failed member may have left behind a split. Only `forget` knows that an operator has removed it.
    else if (state === 'left' && this.#states.get(id)?.type !== 'forgotten')
      this.add({ type: 'left', id, name }, nowMs)
  }

  /**
   * Notes that a condition holds now. Call it repeatedly, at intervals shorter than the `pauseMs`
   * of the type. The event gets the `detail` of the call that creates it.
   */
  observe(type: LastingType, name: string, nowMs: number, detail?: string): void {
    const subject = subjectOf({ type, name })
    const lasting = this.#lasting.get(subject) ?? { type, name, sinceMs: nowMs, lastMs: nowMs }
    lasting.lastMs = nowMs
    if (type !== 'refused' || this.#lasting.size < REFUSED_MAX) this.#lasting.set(subject, lasting)
    const { sinceMs } = lasting
    const isNew = this.#states.get(subject)?.type !== type
    if (isNew && nowMs - sinceMs >= LASTING[type].atLeastMs) {
      this.add({ type, name, ...(detail !== undefined && { detail }) }, sinceMs)
    }
  }

  /** When a condition began, possibly in an earlier run. Undefined if it does not hold now. */
  lastsSinceMs(type: LastingType, name: string): number | undefined {
    return this.#lasting.get(subjectOf({ type, name }))?.sinceMs
  }

  /**
   * Ends the conditions that were not observed for their `pauseMs`. Call it about once a second.
   */
  endPassed(nowMs: number): void {
    for (const [subject, { type, name, lastMs }] of this.#lasting) {
      if (nowMs - lastMs <= LASTING[type].pauseMs) continue
      this.#lasting.delete(subject)
      const hasBegun = this.#states.get(subject)?.type === type
      if (hasBegun) this.add({ type: `${type}_ended`, name }, lastMs)
    }
  }

  /**
   * The failed members, until they return or an operator forgets them. The membership itself drops them
   * after `forgetAfterMs`, because then they no longer matter for limits.
   */
  get missing(): readonly MissingMember[] {
    return this.#absent(({ type }) => type === 'failed')
  }

  /**
   * The names of members that have stopped or failed since `sinceMs` and have not returned. Reports
   * of the cluster lack what they have counted.
   */
  goneSince(sinceMs: number): readonly string[] {
    const gone = this.#absent(({ type, time }) => type !== 'running' && Date.parse(time) >= sinceMs)
    return gone.map(({ name }) => name)
  }

  /**
   * The members whose last event passes `isSelected`, unless a node of that name has started since.
   */
  #absent(isSelected: (event: TimelineEvent) => boolean): readonly MissingMember[] {
    const states = [...this.#states.values()]
    // Without a `dataDir`, a node has a new id at each start.
    const isBack = (name: string, since: string) =>
      states.some((one) => one.type === 'running' && one.name === name && one.time >= since)
    return states
      .flatMap((event) => {
        const { id, name, time: since } = event
        const isAbsent = id !== undefined && isSelected(event) && !isBack(name, since)
        return isAbsent ? [{ id, name, since }] : []
      })
      .slice(-MISSING_MAX)
  }

  /** Returns undefined if no missing member has this id or name. */
  forget(idOrName: string, nowMs: number): MissingMember | undefined {
    const found = this.missing.filter(({ id, name }) => id === idOrName || name === idOrName)
    for (const { id, name } of found) this.add({ type: 'forgotten', id, name }, nowMs)
    return found[0]
  }

  #append(event: TimelineEvent): void {
    const subject = subjectOf(event)
    this.#events.push(event)
    // Deleting first keeps the map ordered by the last event of each subject.
    this.#states.delete(subject)
    this.#states.set(subject, event)
    this.revision += 1
    const count = this.#counts.get(event.type) ?? 0
    if (count < TYPE_EVENTS_MAX) this.#counts.set(event.type, count + 1)
    else this.#removeFirst(event.type)
  }

  #removeFirst(type: EventType): void {
    const at = this.#events.findIndex((event) => event.type === type)
    const [removed] = this.#events.splice(at, 1)
    const subject = removed && subjectOf(removed)
    if (subject !== undefined && this.#states.get(subject) === removed) this.#states.delete(subject)
  }
}
