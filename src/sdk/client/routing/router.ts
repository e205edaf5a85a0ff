import type { Decided } from '../answer.ts'
import type { Priority } from '../priority.ts'
import { CIRCUIT_PROBE_MS } from './circuit-breaker.ts'
import type { Candidates } from './failover.ts'
import type { Upstream } from './upstream.ts'

type OnProbe = ((upstream: Upstream) => void) | undefined

/**
 * Chooses the nodes to which a request is sent: first the owner of its key if that is known,
 * otherwise each node in turn.
 *
 * An answer has the names of the key's owner and of the node that sent it. So the router learns
 * which address has which name. It sends requests only to the configured addresses. If names are
 * ambiguous, it may choose a node that must forward the check.
 */
export class Router {
  readonly #upstreams: readonly Upstream[]
  /** Absent if there is only one address, or owners are not learned. */
  readonly #owners: OwnerMemory | undefined
  /** The name that each address gave last. */
  readonly #names: string[]
  #turn = 0
  #callFailedMs = Number.NEGATIVE_INFINITY

  constructor(upstreams: readonly Upstream[], learnsOwners: boolean) {
    this.#upstreams = upstreams
    this.#owners = learnsOwners && upstreams.length > 1 ? new OwnerMemory() : undefined
    this.#names = upstreams.map(() => '')
  }

  /** Where the owner of a key is remembered. */
  slotOf(rule: string, key: string): number | undefined {
    return this.#owners?.slotOf(rule, key)
  }

  /** `onProbe` is called for a node that failed and should be probed. Without it, the call is the probe. */
  candidates(
    slot: number | undefined,
    priority: Priority | undefined,
    onProbe: OnProbe,
  ): Candidates {
    this.#retryAfterPause()
    const owner = slot === undefined ? -1 : (this.#owners?.get(slot) ?? -1)
    const first = owner < 0 ? this.#turn++ : owner
    return new HealthyUpstreams(this.#upstreams, first, priority, onProbe)
  }

  /** No node has answered a call. */
  onCallFailed(): void {
    this.#callFailedMs = performance.now()
  }

  /**
   * If all nodes have failed, calls ask them again after a second without calls. Only calls start probes, so
   * a program that was idle or frozen does not know whether a node is back.
   */
  #retryAfterPause(): void {
    for (const { circuitBreaker } of this.#upstreams) if (!circuitBreaker.isOpen) return
    if (performance.now() - this.#callFailedMs < CIRCUIT_PROBE_MS) return
    for (const { circuitBreaker } of this.#upstreams) circuitBreaker.halfOpen()
  }

  learn(slot: number | undefined, upstream: Upstream, { owner, node, decidedBy }: Decided): void {
    // Such a node has no peer, or has counted nothing. So its answer does not show the owner.
    if (this.#owners === undefined || slot === undefined || decidedBy === 'local') return
    const index = this.#upstreams.indexOf(upstream)
    this.#names[index] = node
    this.#owners.set(slot, owner === node ? index : this.#names.indexOf(owner))
  }
}

/** All nodes from the first one on, without those whose circuit is open. */
class HealthyUpstreams implements Candidates {
  readonly #upstreams: readonly Upstream[]
  readonly #first: number
  readonly #priority: Priority | undefined
  readonly #onProbe: OnProbe
  #visited = 0

  constructor(
    upstreams: readonly Upstream[],
    first: number,
    priority: Priority | undefined,
    onProbe: OnProbe,
  ) {
    this.#upstreams = upstreams
    this.#first = first
    this.#priority = priority
    this.#onProbe = onProbe
  }

  get isEmpty(): boolean {
    return this.#visited === this.#upstreams.length
  }

  next(): Upstream | undefined {
    while (!this.isEmpty) {
      const index = (this.#first + this.#visited++) % this.#upstreams.length
      const upstream = this.#upstreams[index] as Upstream
      const { circuitBreaker } = upstream
      const permission = circuitBreaker.requestPermission(performance.now(), this.#priority)
      if (permission === 'reject') continue
      if (permission === 'allow' || this.#onProbe === undefined) return upstream
      this.#onProbe(upstream)
    }
    return undefined
  }
}

/** The low bits of a key's hash choose a set of `WAYS` entries. There are 2^19 entries of 4 bytes. */
const SET_BITS = 17
const WAYS = 4
/** An entry has the other bits of the hash, and in these one more than the number of the node. */
const OWNER_MASK = 2 ** SET_BITS - 1

/**
 * Remembers which node owns a key, as a small number. It has a fixed size and does not store the
 * keys. Among 100,000 keys in use, about one in 500 has no room, and hardly any has the hash of another.
 * So the answer can be wrong, which only costs time, because every node can answer every check.
 */
export class OwnerMemory {
  /** 0: empty. */
  readonly #entries = new Int32Array(2 ** SET_BITS * WAYS)
  #replacements = 0

  /** The hash of a key. Callers without a type checker may pass no text, which a node refuses. */
  slotOf(rule: string, key: string): number {
    return hash(String(key), hash(String(rule), FNV_OFFSET))
  }

  /** Returns -1 if the owner is not known. */
  get(slot: number): number {
    const at = this.#find(slot)
    return at < 0 ? -1 : ((this.#entries[at] as number) & OWNER_MASK) - 1
  }

  /** `owner` is -1 if it is not known. */
  set(slot: number, owner: number): void {
    const found = this.#find(slot)
    const at = found < 0 ? firstOfSet(slot) + (this.#replacements++ % WAYS) : found
    this.#entries[at] = (slot & ~OWNER_MASK) | (owner + 1)
  }

  /** The entry of the key, or else an empty one. -1 if other keys fill its set. */
  #find(slot: number): number {
    const first = firstOfSet(slot)
    for (let at = first; at < first + WAYS; at++) {
      const entry = this.#entries[at] as number
      if (entry === 0 || ((entry ^ slot) & ~OWNER_MASK) === 0) return at
    }
    return -1
  }
}

function firstOfSet(slot: number): number {
  return (slot & OWNER_MASK) * WAYS
}

const FNV_OFFSET = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** FNV-1a of 32 bits, over UTF-16 code units. `seed` continues another text. */
function hash(text: string, seed: number): number {
  let value = seed
  for (let index = 0; index < text.length; index++) {
    value = Math.imul(value ^ text.charCodeAt(index), FNV_PRIME)
  }
  return value ^ (value >>> 15)
}
