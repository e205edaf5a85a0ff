import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Counts } from '../../../crdt/counts.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import {
  decideInLocalMode,
  type LocalModePeers,
  localModeQuota,
} from '../../../src/core/limiter/local-mode.ts'
import { limiterOf, NOW_MS, stateOf } from '../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

/** Tokens per second, and the burst. */
const R = 40
const B = 40
const rule = { ...ruleOf(policyOf(R, 1_000, B)), local: true }

interface Frame {
  readonly number: number
  readonly counts: readonly Counts[]
}

/**
 * Nodes that all decide the same key, and a network that only keeps the order between each pair.
 */
class LocalModeCluster {
  readonly #count: number
  readonly #limiters: readonly ReturnType<typeof limiterOf>[]
  readonly #queues = new Map<string, Frame[]>()
  /** By sender and receiver: the last sync message that arrived. */
  readonly #receivedSequences = new Map<string, number>()
  readonly #sequences: number[]
  #nowMs = NOW_MS
  #peersType: LocalModePeers['type'] = 'synced'
  /** The ideal meter of all admissions, and its maximum. */
  #level = 0
  levelMax = 0

  constructor(count: number) {
    this.#count = count
    this.#limiters = Array.from({ length: count }, (_, at) => limiterOf([rule], `n${at}`))
    this.#sequences = this.#limiters.map(() => 0)
  }

  take(by: number, cost: number): boolean {
    const at = by % this.#count
    const state = stateOf(this.#limiter(at))
    const peers = { type: this.#peersType, members: this.#count }
    const { type } = state.decideInLocalMode(state.hash('hot'), cost, peers, this.#nowMs)
    if (type === 'refused') return false
    this.#level += cost
    this.levelMax = Math.max(this.levelMax, this.#level)
    return true
  }

  /** Every node takes as many tokens as it can. */
  flood(): void {
    for (let at = 0; at < this.#count; at++) while (this.take(at, 1));
  }

  sendSync(by: number): void {
    const at = by % this.#count
    this.#sequences[at] = (this.#sequences[at] as number) + 1
    const number = this.#sequences[at] as number
    const counts = this.#limiter(at).localMode.takeSyncCounts(number, this.#nowMs, 10)
    for (let to = 0; to < this.#count; to++) {
      if (to !== at) this.#queue(at, to).push({ number, counts })
    }
  }

  deliver(by: number, to: number): void {
    const from = by % this.#count
    const at = to % this.#count
    const frame = from === at ? undefined : this.#queue(from, at).shift()
    if (frame === undefined) return
    for (const counts of frame.counts) {
      this.#limiter(at).merge(counts, `n${from}` as NodeId, this.#nowMs)
    }
    this.#receivedSequences.set(`${from} ${at}`, frame.number)
    let acknowledged = Number.POSITIVE_INFINITY
    for (let other = 0; other < this.#count; other++) {
      if (other !== from)
        acknowledged = Math.min(acknowledged, this.#receivedSequences.get(`${from} ${other}`) ?? 0)
    }
    this.#limiter(from).localMode.acknowledge(acknowledged)
  }

  advance(ms: number): void {
    this.#nowMs += ms
    this.#level = Math.max(0, this.#level - (ms * R) / 1_000)
  }

  split(): void {
    this.#peersType = 'isolated'
  }

  heal(): void {
    this.hear()
    this.#peersType = 'synced'
  }

  /** Every node gets all messages. */
  hear(): void {
    for (let at = 0; at < this.#count; at++) this.sendSync(at)
    for (const [pair, frames] of this.#queues) {
      const [from, to] = pair.split(' ').map(Number) as [number, number]
      while (frames.length > 0) this.deliver(from, to)
    }
  }

  #limiter(at: number): ReturnType<typeof limiterOf> {
    return this.#limiters[at] as ReturnType<typeof limiterOf>
  }

  #queue(from: number, to: number): Frame[] {
    const pair = `${from} ${to}`
    const queue = this.#queues.get(pair) ?? []
    this.#queues.set(pair, queue)
    return queue
  }
}

function boundOf(count: number): number {
  return B + (count - 1) * localModeQuota(B, count)
}

const anyNode = fc.nat(99)
const anyEvent = fc.oneof(
  fc.record({
    type: fc.constant('take' as const),
    by: anyNode,
    cost: fc.integer({ min: 1, max: 8 }),
  }),
  fc.record({ type: fc.constant('flood' as const) }),
  fc.record({ type: fc.constant('tell' as const), by: anyNode }),
  fc.record({ type: fc.constant('deliver' as const), by: anyNode, to: anyNode }),
  fc.record({ type: fc.constant('pass' as const), ms: fc.nat(400) }),
  fc.record({ type: fc.constantFrom('hear' as const, 'split' as const, 'heal' as const) }),
)

describe('nodes that decide the same key in local mode, each within its quota', () => {
  test.each([2, 3, 5])('of %i never admit more than (N - 1)·q above the limit', (count) => {
    const property = fc.property(fc.array(anyEvent, { maxLength: 120 }), (events) => {
      const cluster = new LocalModeCluster(count)
      for (const event of events) {
        if (event.type === 'take') cluster.take(event.by, event.cost)
        else if (event.type === 'tell') cluster.sendSync(event.by)
        else if (event.type === 'deliver') cluster.deliver(event.by, event.to)
        else if (event.type === 'pass') cluster.advance(event.ms)
        else cluster[event.type]()
      }
      expect(cluster.levelMax).toBeLessThanOrEqual(boundOf(count) + R / 1_000)
    })
    fc.assert(property, { numRuns: sampledRuns(150) })
  })

  test('reach this bound if each uses its quota at the same time', () => {
    const cluster = new LocalModeCluster(4)
    for (let at = 0; at < 3; at++) cluster.take(at, 10)
    cluster.hear()
    cluster.flood()
    expect(cluster.levelMax).toBe(70)
    expect(boundOf(4)).toBe(70)
  })

  test('do not repeat the excess after each partition, even under constant demand', () => {
    const cluster = new LocalModeCluster(4)
    for (let turn = 0; turn < 5; turn++) {
      for (let round = 0; round < 4; round++) {
        cluster.advance(300)
        cluster.hear()
        cluster.flood()
      }
      cluster.split()
      for (let round = 0; round < 60; round++) {
        cluster.flood()
        cluster.advance(100)
      }
      cluster.heal()
    }
    expect(cluster.levelMax).toBeLessThanOrEqual(boundOf(4) + R / 1_000)
  })
})

test('a refusal takes nothing from the quota, so it shows the tokens that are left', () => {
  const state = stateOf(limiterOf([rule]))
  const key = state.hash('hot')
  const peers = { type: 'synced', members: 4 } as const
  // A single member has no quota, so these tokens wait for no acknowledgement.
  decideInLocalMode(state.store, key, B - 8, B, { ...peers, members: 1 }, NOW_MS)
  expect(state.decideInLocalMode(key, 9, peers, NOW_MS)).toMatchObject({
    type: 'refused',
    reason: 'over_limit',
    remaining: 8,
  })
})
