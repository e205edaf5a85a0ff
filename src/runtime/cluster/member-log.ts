import type { Logger } from 'pino'
import type { ClusterEvent } from '../../../cluster/event.ts'
import type { Membership } from '../../../cluster/membership/membership.ts'
import type { MemberState } from '../../../cluster/message.ts'
import type { NodeId } from '../../../crdt/node-id.ts'

/** With more members, a node writes summaries. */
const DETAILED_MEMBERS_MAX = 32
const SUMMARY_INTERVAL_MS = 10_000

interface Summary {
  /** The last event of each member whose state has changed. */
  readonly members: Map<NodeId, { readonly name: string; readonly state: MemberState }>
  linksUp: number
  linksDown: number
  dueMs: number | undefined
}

/**
 * Logs the changes of members, links and the ring. Each node sees each change, so these lines grow with
 * the square of the cluster. A node of a large fleet writes one summary in ten seconds instead, and
 * the single lines only with the log level `debug`.
 */
export class MemberLog {
  readonly #log: Logger
  readonly #membership: Membership
  #summary: Summary | undefined

  constructor(log: Logger, membership: Membership) {
    this.#log = log
    this.#membership = membership
  }

  record(event: ClusterEvent): void {
    const membership = this.#membership
    const nodes = Math.max(membership.possiblyAlive().size, membership.linkCount)
    // A summary that has begun also takes the rest of a scale-in.
    const isSummarised = nodes > DETAILED_MEMBERS_MAX || this.#summary !== undefined
    if (isSummarised) this.#addToSummary(event)
    if (!isSummarised || this.#log.isLevelEnabled('debug')) writeLine(this.#log, event)
  }

  tick(nowMs: number): void {
    if (this.#summary === undefined) return
    this.#summary.dueMs ??= nowMs + SUMMARY_INTERVAL_MS
    if (nowMs >= this.#summary.dueMs) this.flush()
  }

  /** Writes the summary now, if anything has changed. */
  flush(): void {
    if (this.#summary === undefined) return
    const { members: changed, linksUp, linksDown } = this.#summary
    this.#summary = undefined
    const states: Partial<Record<MemberState, string[]>> = {}
    for (const { name, state } of changed.values()) states[state] = [...(states[state] ?? []), name]
    const { view, members } = this.#membership.placement
    this.#log.info({
      event: 'members_changed',
      view,
      members: members.length,
      states,
      linksUp,
      linksDown,
    })
  }

  #addToSummary(event: ClusterEvent): void {
    if (event.type !== 'member' && event.type !== 'link') return
    this.#summary ??= { members: new Map(), linksUp: 0, linksDown: 0, dueMs: undefined }
    if (event.type === 'member') this.#summary.members.set(event.id, event)
    else this.#summary[event.up ? 'linksUp' : 'linksDown'] += 1
  }
}

function writeLine(log: Logger, event: ClusterEvent): void {
  switch (event.type) {
    case 'member':
      log.info({ event: 'member', id: event.id, name: event.name, state: event.state })
      break
    case 'member_ended':
      log.info({ event: 'member_ended', id: event.id, name: event.name, evidence: event.evidence })
      break
    case 'member_forgotten':
      log.info({ event: 'member_forgotten', id: event.id })
      break
    case 'ring_changed':
      log.info({ event: 'ring_changed', view: event.view, members: event.members })
      break
    case 'link':
      log.info({ event: event.up ? 'link_up' : 'link_down', peer: event.peer })
      break
    case 'breaker':
      log.info({ event: event.open ? 'breaker_open' : 'breaker_closed', peer: event.peer })
      break
    default:
  }
}
