import { setTimeout as delay } from 'node:timers/promises'
import { JOIN_TIMEOUT_MS, SEED_JOIN_TIMEOUT_MS } from '../../../cluster/membership/join-barrier.ts'
import { REFUSAL_MS } from '../../../cluster/membership/refusals.ts'
import type { NodeStart } from '../../../cluster/node-start.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { limitSetsOf } from '../../rules/validation/rule-warnings.ts'
import type { Driver } from '../driver.ts'

const DAY_MS = 86_400_000
const POLL_MS = 50
const REFUSED =
  'other nodes refuse this node, so the change would be lost: make it at one of them. "weir doctor" says what is wrong with this node'
const LACKS_KEY =
  'this node has no cluster key, so the change would be lost: correct its secret file, or ask another node'

interface StartGuardDependencies {
  readonly driver: Driver
  readonly transport: { readonly isRefusedByStartedNode: boolean; readonly hasSilentSeed: boolean }
  /** See `Status.waitsForSeeds`. */
  readonly waitsForSeeds: () => boolean
  /** This class keeps it up to date. */
  readonly start: NodeStart
  /** Whether the node stores limits under hashes that it cannot keep. */
  readonly hasTemporaryHashes: boolean
}

/**
 * Keeps a node that its cluster refuses from causing a loss. With a quota, it does not pass its probes, so a
 * deployment keeps the nodes that hold the counts. And it takes no changes, because it cannot pass them on.
 *
 * Only nodes that have started count here, on either side. So the new nodes of a deployment do not let each
 * other pass, however many they are, and nodes that all wait do not stop each other.
 */
export class StartGuard {
  readonly #dependencies: StartGuardDependencies
  #searchStartMs: number | undefined

  constructor(dependencies: StartGuardDependencies) {
    this.#dependencies = dependencies
    dependencies.driver.core.replica.peerMetadata.setStarting(!dependencies.start.isOver)
  }

  get hasStarted(): boolean {
    return this.#dependencies.start.isOver
  }

  /** Whether the node must not start, however long applications have waited. */
  get isHeld(): boolean {
    const mayBeRefused = this.isLockedOut || this.#isSearching || this.#awaitsSilentSeed
    return mayBeRefused && hasQuota(this.#dependencies.driver.book)
  }

  /** Whether the node is new, and running nodes refuse it. */
  get isLockedOut(): boolean {
    if (this.hasStarted || !this.isRefusedByStartedNode) return false
    return this.#replica.refusals.isRefused || !this.#hasStartedPeer
  }

  get isRefusedByStartedNode(): boolean {
    if (this.#dependencies.transport.isRefusedByStartedNode) return true
    return [...this.#replica.refusals.peers.keys()].some((peer) => this.#isStarted(peer))
  }

  /** `passesProbes`: see `Status.hasStarted`. */
  tick(passesProbes: boolean): void {
    const { driver, start } = this.#dependencies
    if (start.isOver) return
    this.#searchStartMs ??= performance.now()
    start.hasStartedPeer = this.#hasStartedPeer
    if (!passesProbes) return
    start.isOver = true
    this.#replica.peerMetadata.setStarting(false)
    driver.flushSoon()
  }

  /** Undefined if the node takes changes. Otherwise it resolves to the reason, or to undefined if that has passed. */
  whyNoChanges(): Promise<string | undefined> | undefined {
    if (this.#dependencies.hasTemporaryHashes) return Promise.resolve(LACKS_KEY)
    return this.#isRefused || this.#isSearching ? this.#awaitVerdict() : undefined
  }

  async #awaitVerdict(): Promise<string | undefined> {
    const { refusals } = this.#replica
    // Each joiner looks refused until its first link opens.
    const mayPass = () => refusals.isRefused && !refusals.isReported
    const endMs = performance.now() + REFUSAL_MS
    while ((this.#isSearching || mayPass()) && !this.isLockedOut && performance.now() < endMs)
      await delay(POLL_MS)
    return this.#isRefused ? REFUSED : undefined
  }

  get #replica(): Driver['core']['replica'] {
    return this.#dependencies.driver.core.replica
  }

  get #isRefused(): boolean {
    return this.#replica.refusals.isRefused || this.isLockedOut
  }

  /** Whether the first answers of its seeds may still show that the node is refused. */
  get #isSearching(): boolean {
    if (this.hasStarted) return false
    const { membership, seedContact } = this.#replica
    const searchMs = membership.self.state === 'joining' ? SEED_JOIN_TIMEOUT_MS : JOIN_TIMEOUT_MS
    const nowMs = performance.now()
    const isEarly = nowMs - (this.#searchStartMs ?? nowMs) < searchMs
    return isEarly && !this.#hasStartedPeer && seedContact.mayHideNodes
  }

  /** The running nodes may be too busy to refuse this one, while it has found other new ones. */
  get #awaitsSilentSeed(): boolean {
    const { transport, waitsForSeeds } = this.#dependencies
    if (this.hasStarted || this.#hasStartedPeer || !waitsForSeeds()) return false
    return this.#replica.seedContact.mayHideNodes && transport.hasSilentSeed
  }

  get #hasStartedPeer(): boolean {
    const { membership, refusals } = this.#replica
    return membership.linkedPeers().some((id) => this.#isStarted(id) && !refusals.peers.has(id))
  }

  #isStarted(peer: NodeId): boolean {
    const description = this.#replica.peerMetadata.get(peer)?.description
    return description !== undefined && description.isStarting !== true
  }
}

export function hasQuota({ definitions, definition }: RuleBook): boolean {
  return definitions
    .filter(({ mode }) => mode !== 'off')
    .flatMap((rule) => limitSetsOf(rule, definition))
    .some((limits) => typeof limits !== 'string' && limits.some(isQuota))
}

/** `1000/d` is sold like `1000/day`. The chart draws the same line. */
function isQuota({ algorithm, rate }: LimitPolicy): boolean {
  return algorithm?.type === 'calendar-window' || rate.periodMs >= DAY_MS
}
