import type { Decided } from '../answer.ts'
import type { Priority } from '../priority.ts'
import type { Candidates } from './failover.ts'
import type { Upstream } from './upstream.ts'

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
  /** Absent if there is only one address. */
  readonly #owners: OwnerMemory | undefined
  /** The name that each address gave last. */
  readonly #names: string[]
  #turn = 0

  constructor(upstreams: readonly Upstream[]) {
    this.#upstreams = upstreams
    this.#owners = upstreams.length > 1 ? new OwnerMemory() : undefined
    this.#names = upstreams.map(() => '')
  }

  /** Where the owner of a key is remembered. */
  slotOf(rule: string, key: string): number | undefined {
    return this.#owners?.slotOf(rule, key)
  }

  /** `onProbe` is called for a node that failed and should be probed. */
  candidates(
    slot: number | undefined,
    priority: Priority | undefined,
    onProbe: (upstream: Upstream) => void,
  ): Candidates {
    const owner = slot === undefined ? -1 : (this.#owners?.get(slot) ?? -1)
    const first = owner < 0 ? this.#turn++ : owner
    return new HealthyUpstreams(this.#upstreams, first, priority, onProbe)
  }

  learn(slot: number | undefined, upstream: Upstream, { owner, node, decidedBy }: Decided): void {
    // In local mode a key has no owner, and each node admits a share of the limit.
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
  readonly #onProbe: (upstream: Upstream) => void
  #visited = 0

  constructor(
    upstreams: readonly Upstream[],
    first: number,
    priority: Priority | undefined,
    onProbe: (upstream: Upstream) => void,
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
      if (permission === 'allow') return upstream
      if (permission === 'probe') this.#onProbe(upstream)
    }
    return undefined
  }
}

/**
 * Number of owners that are remembered. More: fewer keys displace each other, at 2 bytes each.
 * Among 100,000 keys in use, one in ten displaces another.
 */
const SLOTS = 2 ** 20

/**
 * Remembers which node owns a key, as a small number. It has a fixed size and does not store the
 * keys: keys with the same hash share a place. So the answer can be wrong, which only costs time,
 * because every node can answer every check.
 */
export class OwnerMemory {
  /** 0: not known. Otherwise one more than the number of the node. */
  readonly #owners = new Uint16Array(SLOTS)

  /** The place of a key. Callers without a type checker may pass no text, which a node refuses. */
  slotOf(rule: string, key: string): number {
    return hash(String(key), hash(String(rule), FNV_OFFSET)) & (SLOTS - 1)
  }

  /** Returns -1 if the owner is not known. */
  get(slot: number): number {
    return (this.#owners[slot] as number) - 1
  }

  /** `owner` is -1 if it is not known. */
  set(slot: number, owner: number): void {
    this.#owners[slot] = owner + 1
  }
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
