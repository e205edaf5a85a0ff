import { QUERY_BODY_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { describe, isLasting, subjectOf, type TimelineEvent } from './timeline-event.ts'

/** An event as operators see it. */
export interface DescribedEvent {
  /** In UTC. */
  readonly time: string
  /** What has happened, as a word for programs. */
  readonly type: string
  readonly text: string
  /** Of a failure: the node that has seen it first. */
  readonly seenBy?: string
}

/** An event as nodes send it. They also pass on types that only later releases know. */
export interface CopiedEvent extends DescribedEvent {
  readonly subject: string
}

export const EVENTS_KEPT_MS = 30 * 86_400_000
/** A node keeps this many events of refused keys, and this many others. */
const COPIES_MAX = 1_000
/**
 * Two equal events of a lasting condition, such as an overload, count as one within this time.
 * Later they count as two, because a node may have died before it recorded the end of the first.
 */
const REPETITION_MS = 10 * 60_000
const TEXT_LENGTH_MAX = 2_000
/** Bytes of a message to another node that are reserved for everything except the events. */
const FRAME_BYTES = 100

/** `self`: the name of the node that has recorded the event. */
export function copyOf(event: TimelineEvent, self: string): CopiedEvent {
  const { time, type, name } = event
  const text = describe(event).slice(0, TEXT_LENGTH_MAX)
  const subject = subjectOf(event).slice(0, TEXT_LENGTH_MAX)
  return { time, type, text, subject, ...(type === 'failed' && name !== self && { seenBy: self }) }
}

/** The valid events in a file. Later releases may write something else. */
export function parseCopies(list: unknown): readonly CopiedEvent[] {
  if (!Array.isArray(list)) return []
  return list.filter(isCopiedEvent).map(withoutUnknownFields)
}

export function isCopiedEvent(value: unknown): value is CopiedEvent {
  const { time, type, text, subject, seenBy = '' } = Object(value) as CopiedEvent
  const isText = (one: unknown) => typeof one === 'string' && one.length <= TEXT_LENGTH_MAX
  return [time, type, text, subject, seenBy].every(isText) && Number.isFinite(Date.parse(time))
}

/** Fields of later releases have no limit on their size, so a node does not keep them. */
export function withoutUnknownFields(event: CopiedEvent): CopiedEvent {
  const { time, type, text, subject, seenBy } = event
  return { time, type, text, subject, ...(seenBy !== undefined && { seenBy }) }
}

/**
 * Returns the latest events of the last 30 days, the earliest first, without repetitions. For
 * example, several nodes record the same failure at about the same time; only the first record is
 * kept.
 */
export function mergeCopies(events: readonly CopiedEvent[], nowMs: number): readonly CopiedEvent[] {
  const known = new Set<string>()
  const states = new Map<string, CopiedEvent>()
  const news = events.toSorted(byTime).filter((event) => {
    const id = JSON.stringify([event.time, event.subject, event.text])
    if (known.has(id)) return false
    known.add(id)
    if (repeats(event, states.get(event.subject))) return false
    states.set(event.subject, event)
    return true
  })
  return byKind(eventsSince(news, nowMs - EVENTS_KEPT_MS))
    .flatMap((kind) => kind.slice(-COPIES_MAX))
    .sort(byTime)
}

function repeats({ time, type, text }: CopiedEvent, former: CopiedEvent | undefined): boolean {
  if (former?.text !== text) return false
  return !isLasting(type) || Date.parse(time) - Date.parse(former.time) < REPETITION_MS
}

export function eventsSince<Event extends { readonly time: string }>(
  events: readonly Event[],
  sinceMs: number,
): readonly Event[] {
  const since = new Date(sinceMs).toISOString()
  return events.filter(({ time }) => time >= since)
}

/** Counts the events, from the first on, that fit into a message. */
export function fittingCount(events: readonly CopiedEvent[]): number {
  let bytesLeft = QUERY_BODY_BYTES_MAX - FRAME_BYTES
  const first = events.findIndex((event) => {
    bytesLeft -= Buffer.byteLength(JSON.stringify(event)) + 1
    return bytesLeft < 0
  })
  return first < 0 ? events.length : first
}

function byKind(events: readonly CopiedEvent[]): readonly (readonly CopiedEvent[])[] {
  const isOfKey = ({ type }: CopiedEvent) => type.startsWith('refused')
  return [events.filter((event) => !isOfKey(event)), events.filter(isOfKey)]
}

export function byTime(one: DescribedEvent, other: DescribedEvent): number {
  return one.time < other.time ? -1 : Number(one.time > other.time)
}
