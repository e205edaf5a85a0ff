import { randomBytes } from 'node:crypto'
import { type KeyHash, KeyHasher } from '../../../core/limiter/key-hash.ts'
import { TENANT_HALF_LIFE_MS, TENANT_SLOTS, TENANT_TIME_SPARED } from '../resource-limits.ts'

/** A tenant, as `TenantUsage` knows it. */
export type TenantHash = KeyHash

/** A tenant is active if it has used at least the time of half a request lately. */
const ACTIVE_TIME_MIN = 0.5
const CAPACITY_HALF_LIFE_MS = 10 * TENANT_HALF_LIFE_MS
/** Weights above this are scaled down, long before numbers lose their precision. */
const WEIGHT_MAX = 2 ** 64

/**
 * Estimates which tenants use more than their share of the node's time. Memory is constant.
 *
 * Older usage counts less: half as much after `TENANT_HALF_LIFE_MS`. The share is that of max-min
 * fairness: the time is divided equally, and what some tenants do not need is divided among the
 * others. It leaves a small part of the time free, so the greediest tenants are above it. A tenant
 * that uses less than an equal part of what the node could answer lately is never above it, even if
 * the others are being rejected and use nothing.
 *
 * Tenants are counted in slots, by their hash. Tenants in one slot look like one tenant. Therefore
 * there are two tables with different slots, and a tenant is above its share only if it is in both.
 * The hash has a random key, so a client cannot find a name that has the slots of another tenant.
 */
export class TenantUsage {
  readonly #tables = [new UsageTable(), new UsageTable()] as const
  readonly #hasher: KeyHasher
  /**
   * The factor for new usage. It grows with time, which makes older usage count less without
   * dividing every slot at each tick.
   */
  #weight = 1
  #nowMs: number | undefined

  constructor(seed: Buffer = randomBytes(8)) {
    this.#hasher = new KeyHasher({ hi: seed.readUInt32LE(0), lo: seed.readUInt32LE(4) })
  }

  hashOf(tenant: string): TenantHash {
    return this.#hasher.hash(tenant)
  }

  /** Adds the time of an answered request. The unit is the time of a request without a body. */
  add({ hi, lo }: TenantHash, time: number): void {
    const [first, second] = this.#tables
    first.add(hi, time * this.#weight)
    second.add(lo, time * this.#weight)
  }

  isAboveShare({ hi, lo }: TenantHash): boolean {
    const [first, second] = this.#tables
    return first.isAboveShare(hi) && second.isAboveShare(lo)
  }

  tick(nowMs: number): void {
    const passedMs = nowMs - (this.#nowMs ?? nowMs)
    this.#nowMs = nowMs
    this.#weight *= 2 ** (passedMs / TENANT_HALF_LIFE_MS)
    if (this.#weight <= WEIGHT_MAX) return
    for (const table of this.#tables) table.divide(this.#weight)
    this.#weight = 1
  }

  /** Call it at each tick while requests are rejected. */
  updateShares(): void {
    for (const table of this.#tables) table.updateShare(this.#weight, this.#nowMs ?? 0)
  }
}

class UsageTable {
  readonly #slots = new Float64Array(TENANT_SLOTS)
  #share = Number.POSITIVE_INFINITY
  /**
   * The highest total usage of all tenants lately, divided by the weight. It estimates how much the
   * node can answer.
   */
  #capacity = 0
  #updatedMs = 0

  add(hash: number, time: number): void {
    const slot = hash % TENANT_SLOTS
    this.#slots[slot] = (this.#slots[slot] ?? 0) + time
  }

  isAboveShare(hash: number): boolean {
    return (this.#slots[hash % TENANT_SLOTS] ?? 0) > this.#share
  }

  divide(by: number): void {
    for (let slot = 0; slot < TENANT_SLOTS; slot++) {
      this.#slots[slot] = (this.#slots[slot] ?? 0) / by
    }
    this.#share /= by
  }

  updateShare(weight: number, nowMs: number): void {
    const ascending = this.#slots.filter((time) => time > ACTIVE_TIME_MIN * weight).sort()
    const total = ascending.reduce((sum, time) => sum + time, 0)
    const remembered = 2 ** ((this.#updatedMs - nowMs) / CAPACITY_HALF_LIFE_MS)
    this.#capacity = Math.max(this.#capacity * remembered, total / weight)
    this.#updatedMs = nowMs
    // One more, because the next request may be of a tenant that is not active yet.
    const equalPart = (this.#capacity * weight) / (ascending.length + 1)
    this.#share = Math.max(equalPart, maxMinShare(ascending, total * (1 - TENANT_TIME_SPARED)))
  }
}

/**
 * The highest cap at which the capped usages fit into `time`. For example, usages of 1, 5 and 10
 * fit into 9 with a cap of 4.
 */
function maxMinShare(ascending: Float64Array, time: number): number {
  let left = time
  for (let index = 0; index < ascending.length; index++) {
    const share = left / (ascending.length - index)
    const usage = ascending[index] ?? 0
    if (usage > share) return share
    left -= usage
  }
  return Number.POSITIVE_INFINITY
}
