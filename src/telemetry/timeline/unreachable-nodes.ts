import type { DescribedEvent } from './copied-events.ts'

/**
 * A node records each member that it loses as failed. During a split, such a member may still run.
 * `events`: the earliest first.
 */
export function withUnreachableNodes(events: readonly DescribedEvent[]): DescribedEvent[] {
  let isSplit = false
  return events.map((event) => {
    if (event.type === 'split' || event.type === 'split_ended') isSplit = event.type === 'split'
    if (event.type !== 'failed' || !isSplit) return event
    return { ...event, text: event.text.replace(/has failed$/, 'is unreachable') }
  })
}
