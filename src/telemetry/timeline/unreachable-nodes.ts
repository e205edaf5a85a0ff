import type { DescribedEvent } from './copied-events.ts'

/**
 * A node records each member that it loses as failed. During a split, such a member may still run, and
 * each side loses the other. So the text names the node that has seen it.
 * `events`: the earliest first.
 */
export function withUnreachableNodes(events: readonly DescribedEvent[]): DescribedEvent[] {
  let isSplit = false
  return events.map((event) => {
    if (event.type === 'split' || event.type === 'split_ended') isSplit = event.type === 'split'
    if (event.type !== 'failed') return event
    const what = isSplit ? event.text.replace(/has failed$/, 'is unreachable') : event.text
    const text = event.seenBy === undefined ? what : `${what}, as ${event.seenBy} sees it`
    return { ...event, text }
  })
}
