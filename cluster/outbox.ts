import type { NodeId } from '../crdt/node-id.ts'
import type { ClusterEvent } from './event.ts'
import type { ForwardedDecision, Message } from './message.ts'

export type OutboundMessage =
  | { readonly type: 'broadcast'; readonly message: Message }
  | { readonly type: 'send'; readonly to: NodeId; readonly message: Message }

/** The decision of a check that this node had forwarded or held back. */
export interface CompletedCheck {
  readonly id: number
  readonly decision: ForwardedDecision
  /** The node that decided. */
  readonly decidedByNode: NodeId
  /** Whether `decidedByNode` has decided for this node's region, and not as the key's owner. */
  readonly isInRegion: boolean
}

/** What the node wants to have done since the last call: the only output of the core. */
export interface Effects {
  readonly messages: readonly OutboundMessage[]
  readonly completedChecks: readonly CompletedCheck[]
  readonly events: readonly ClusterEvent[]
}

/** Shared by all turns without effects, which are most of them. */
export const NO_EFFECTS: Effects = { messages: [], completedChecks: [], events: [] }

/** Collects effects until `takeEffects` is called. */
export class Outbox {
  #messages: OutboundMessage[] = []
  #completedChecks: CompletedCheck[] = []
  #events: ClusterEvent[] = []

  get isEmpty(): boolean {
    return this.#messages.length + this.#completedChecks.length + this.#events.length === 0
  }

  get hasMessages(): boolean {
    return this.#messages.length > 0
  }

  broadcast(message: Message): void {
    this.#messages.push({ type: 'broadcast', message })
  }

  send(to: NodeId, message: Message): void {
    this.#messages.push({ type: 'send', to, message })
  }

  complete(check: CompletedCheck): void {
    this.#completedChecks.push(check)
  }

  emit(event: ClusterEvent): void {
    this.#events.push(event)
  }

  takeEffects(): Effects {
    if (this.isEmpty) return NO_EFFECTS
    const { messages, completedChecks, events } = NO_EFFECTS
    const effects = { messages, completedChecks, events }
    if (this.#messages.length > 0) {
      effects.messages = this.#messages
      this.#messages = []
    }
    if (this.#completedChecks.length > 0) {
      effects.completedChecks = this.#completedChecks
      this.#completedChecks = []
    }
    if (this.#events.length > 0) {
      effects.events = this.#events
      this.#events = []
    }
    return effects
  }
}
