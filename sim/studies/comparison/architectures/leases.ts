import { getOrCreate } from '../../../engine/maps.ts'
import type { Architecture, ClientResult } from '../architecture.ts'
import type { Arrival } from '../workload.ts'
import { KeyBuckets } from './bucket.ts'
import {
  type ArchitectureModel,
  type HostIndex,
  type ModelNetwork,
  runModel,
} from './model-network.ts'
import { StoreClient } from './store-client.ts'

/**
 * A store that issues leases: a server gets several tokens of a key at once and spends them without
 * asking. Examples are Doorman's capacity leases, throttlekit's leased mode and bucket4j's
 * batching. The store counts a lease as consumed when it issues it, and unspent tokens expire after
 * `TTL_MS`. Therefore the store never exceeds the limit. Real admissions exceed it by at most the
 * leases that can be outstanding, nodes × tokens. If the store is unreachable, each server applies
 * 1/N of the limit (Doorman's safe capacity) in addition to its current lease.
 *
 * Simplification: leases have one fixed size, and are requested when a check needs one, not in
 * advance.
 */
export const centralStoreWithLeases: Architecture = {
  name: 'central store with leases',
  description:
    'servers take tokens from one store in advance; without the store each one applies 1/N (Doorman)',
  splitBehaviour: 'the side with the store continues, servers of the other side apply 1/N each',
  run: (input) => runModel(input, leaseModel),
}

/** With five servers, all leases together contain at most half of the bucket. */
const LEASE_TOKENS = 10
/** Unspent tokens expire after B / R, the time in which an empty bucket refills. */
const TTL_MS = 1_000

function leaseModel(world: ModelNetwork): ArchitectureModel {
  const store = world.addHost(0)
  const buckets = new KeyBuckets()
  const servers = world.servers.map((node) => new LeaseClient(world, node, store, buckets))
  return {
    criticalHost: store,
    check: (arrival, answer) => servers[arrival.node]?.check(arrival, answer),
  }
}

interface PendingCheck {
  readonly arrival: Arrival
  readonly answer: (result: ClientResult) => void
}

interface TokenLease {
  tokens: number
  expiresAtMs: number
  /** Checks that wait for the store. Undefined if no request is pending. */
  pendingChecks: PendingCheck[] | undefined
}

/** The leases of one server, by key. */
class LeaseClient {
  readonly #world: ModelNetwork
  readonly #client: StoreClient
  readonly #storeBuckets: KeyBuckets
  readonly #fallbackBuckets: KeyBuckets
  readonly #leases = new Map<string, TokenLease>()

  constructor(world: ModelNetwork, self: HostIndex, store: HostIndex, stored: KeyBuckets) {
    this.#world = world
    this.#client = new StoreClient(world, self, store)
    this.#storeBuckets = stored
    this.#fallbackBuckets = new KeyBuckets(1 / world.servers.length)
  }

  check(arrival: Arrival, answer: (result: ClientResult) => void): void {
    const lease = this.#leaseOf(arrival.key)
    if (this.#spend(lease, arrival)) {
      answer(this.#world.decide(arrival, true))
      return
    }
    // Only one request per key is pending at a time. Other checks share its result.
    if (lease.pendingChecks !== undefined) lease.pendingChecks.push({ arrival, answer })
    else this.#requestLease(lease, [{ arrival, answer }])
  }

  #requestLease(lease: TokenLease, checks: PendingCheck[]): void {
    const [first] = checks
    if (first === undefined) return
    lease.pendingChecks = checks
    const { key, cost } = first.arrival
    const missing = cost - lease.tokens
    this.#client.request(
      () => this.#issue(key, missing),
      (issued) => {
        const pending = lease.pendingChecks ?? []
        lease.pendingChecks = undefined
        if (issued === undefined) this.#decideLocally(pending)
        else this.#onIssued(lease, issued, pending)
      },
    )
  }

  /**
   * Runs in the store. Issues as much of a lease as is available, or nothing if that is less than
   * `missing`.
   */
  #issue(key: string, missing: number): number {
    const { nowMs } = this.#world
    const bucket = this.#storeBuckets.of(key)
    const issued = Math.min(bucket.roomAt(nowMs), Math.max(missing, LEASE_TOKENS))
    if (issued < missing) return 0
    bucket.charge(issued, nowMs)
    return issued
  }

  #onIssued(lease: TokenLease, issued: number, pending: readonly PendingCheck[]): void {
    if (issued > 0) {
      this.#dropExpired(lease)
      lease.tokens += issued
      lease.expiresAtMs = this.#world.nowMs + TTL_MS
    }
    const unserved = pending.filter(({ arrival, answer }) => {
      if (!this.#spend(lease, arrival)) return true
      answer(this.#world.decide(arrival, true))
      return false
    })
    // If the store issued nothing, it has nothing for the other checks either. Otherwise it may
    // have more.
    if (issued > 0) this.#requestLease(lease, unserved)
    else for (const { answer } of unserved) answer('refused')
  }

  #decideLocally(pending: readonly PendingCheck[]): void {
    const { nowMs } = this.#world
    for (const { arrival, answer } of pending) {
      const allowed = this.#fallbackBuckets.of(arrival.key).take(arrival.cost, nowMs)
      answer(this.#world.decide(arrival, allowed))
    }
  }

  #spend(lease: TokenLease, arrival: Arrival): boolean {
    this.#dropExpired(lease)
    if (lease.tokens < arrival.cost) return false
    lease.tokens -= arrival.cost
    return true
  }

  #dropExpired(lease: TokenLease): void {
    if (this.#world.nowMs >= lease.expiresAtMs) lease.tokens = 0
  }

  #leaseOf(key: string): TokenLease {
    return getOrCreate(this.#leases, key, () => {
      return { tokens: 0, expiresAtMs: 0, pendingChecks: undefined }
    })
  }
}
