import { QUERY_BODY_BYTES_MAX } from '../../../cluster/resource-limits.ts'
import { describe, subjectOf, type TimelineEvent } from './timeline-event.ts'

/** An event as operators see it. */
export interface DescribedEvent {
  /** In UTC. */
  readonly time: string
  /** What has happened, as a word for programs. */
  readonly type: string
  readonly text: string
}

/** An event as nodes send it. They also pass on types that only later releases know. */
export interface CopiedEvent extends DescribedEvent {
  readonly subject: string
}

export const EVENTS_KEPT_MS = 30 * 86_400_000
/** As many events of refused keys, and as many others. So neither drive out the others. */
const COPIES_MAX = 2_000
const TEXT_LENGTH_MAX = 2_000
/** The rest of a message to another node. */
const FRAME_BYTES = 100

export function copyOf(event: TimelineEvent): CopiedEvent {
  const { time, type } = event
  const text = describe(event).slice(0, TEXT_LENGTH_MAX)
  return { time, type, text, subject: subjectOf(event).slice(0, TEXT_LENGTH_MAX) }
}

/** The events in a message or a file. Later releases may write something else. */
export function parseCopies(list: unknown): readonly CopiedEvent[] {
  if (!Array.isArray(list)) return []
  return list.flatMap((value: unknown) => {
    const { time, type, text, subject } = Object(value) as CopiedEvent
    const isText = (one: unknown) => typeof one === 'string' && one.length <= TEXT_LENGTH_MAX
    const isValid = [time, type, text, subject].every(isText) && Number.isFinite(Date.parse(time))
    return isValid ? [{ time, type, text, subject }] : []
  })
}

/**
 * The latest events of the last 30 days, the earliest first. Several nodes see a failure at about the
 * same time. Only the first says something new.
 */
export function mergeCopies(events: readonly CopiedEvent[], nowMs: number): readonly CopiedEvent[] {
  const states = new Map<string, string>()
  const news = events.toSorted(byTime).filter(({ subject, text }) => {
    const isNew = states.get(subject) !== text
    states.set(subject, text)
    return isNew
  })
  return byKind(eventsSince(news, nowMs - EVENTS_KEPT_MS))
    .flatMap((kind) => kind.slice(-COPIES_MAX))
    .sort(byTime)
}

export function eventsSince<Event extends { readonly time: string }>(
  events: readonly Event[],
  sinceMs: number,
): readonly Event[] {
  const since = new Date(sinceMs).toISOString()
  return events.filter(({ time }) => time >= since)
}

/** The latest events of each kind that fit into half a message. */
export function fitIntoMessage(events: readonly CopiedEvent[]): readonly CopiedEvent[] {
  return byKind(events).flatMap((kind) => {
    let bytesLeft = (QUERY_BODY_BYTES_MAX - FRAME_BYTES) / 2
    const last = kind.findLastIndex((event) => {
      bytesLeft -= Buffer.byteLength(JSON.stringify(event)) + 1
      return bytesLeft < 0
    })
    return kind.slice(last + 1)
  })
}

function byKind(events: readonly CopiedEvent[]): readonly (readonly CopiedEvent[])[] {
  const isOfKey = ({ type }: CopiedEvent) => type.startsWith('refused')
  return [events.filter((event) => !isOfKey(event)), events.filter(isOfKey)]
}

export function byTime(one: DescribedEvent, other: DescribedEvent): number {
  return one.time < other.time ? -1 : Number(one.time > other.time)
}
