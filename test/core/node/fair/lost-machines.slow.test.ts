import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { Fleet } from '../../../../sim/studies/fleet/fleet.ts'
import type { Rule } from '../../../../src/core/limiter/policy.ts'
import { bucket } from './fair-cluster.ts'

const QUARTER = { overshoot: { percent: 25 } } as const

/** Pods under `10/s`. No DNS name and no closed link tells of a lost one. */
class Pods {
  readonly #fleet: Fleet
  readonly #lost: NodeId[] = []
  readonly #cutOff = new Set<NodeId>()
  #startsCutOff = false
  #keys = 0

  constructor(pods: number, settings: Partial<Rule> = {}) {
    const rule: Rule = { name: 'api', limits: [bucket(10)], onPartition: 'fair', ...settings }
    const demand = { cost: 1, allowedPerS: 10, checksPerS: 1 }
    this.#fleet = new Fleet({ seed: 1, pods, rule, zones: 3, isInstant: true, ...demand })
    const { world } = this.#fleet
    world.addObserver({
      onNodeStart: (id) => {
        if (this.#startsCutOff) this.#cutOff.add(id)
        this.#cut(id)
      },
    })
    world.runFor(12_000)
  }

  get ready(): NodeId[] {
    return [...this.#fleet.ready]
  }

  side(isCutOff: boolean): NodeId[] {
    return this.ready.filter((id) => this.#cutOff.has(id) === isCutOff)
  }

  lose(pods: readonly NodeId[], waitMs: number): void {
    const { world } = this.#fleet
    this.#fleet.drain(pods)
    this.#lost.push(...pods)
    for (const id of pods) world.network.isolate(id)
    for (const id of pods) world.kill(id)
    world.runFor(waitMs)
  }

  split(few: readonly NodeId[], waitMs = 12_000): void {
    for (const id of few) this.#cutOff.add(id)
    for (const id of few) this.#cut(id)
    this.#fleet.world.runFor(waitMs)
  }

  /** The first pod of the side is the seed. */
  add(count: number, isCutOff = false): void {
    this.#startsCutOff = isCutOff
    this.#fleet.add(count, this.side(isCutOff).slice(0, 1))
    this.#fleet.world.runFor(8_000)
  }

  /** What greedy customers get per second from these pods: the least and the most. Each pod owns a key. */
  ratesAt(pods = this.ready): number[] {
    const { world } = this.#fleet
    const admitted = new Map(pods.map((id) => [this.#keyOf(id), 0]))
    const fromMs = world.nowMs + 4_000
    world.addObserver({
      onAnswer({ request: { key }, answer, requestedMs }) {
        const count = admitted.get(key)
        if (count === undefined || requestedMs < fromMs) return
        if (answer.type === 'answer' && answer.allowed) admitted.set(key, count + 1)
      },
    })
    for (let turn = 0; turn < 14 * 15; turn++) {
      for (const key of admitted.keys())
        world.sendRequest(pods[turn % pods.length] as NodeId, { rule: 'api', key, cost: 1 })
      world.runFor(1_000 / 15)
    }
    return [Math.min(...admitted.values()) / 10, Math.max(...admitted.values()) / 10]
  }

  #keyOf(owner: NodeId): string {
    const { world } = this.#fleet
    const { placement } = world.host(owner).node.replica.membership
    for (;;) {
      const key = `greedy ${this.#keys++}`
      if (placement.preferenceList(world.keyHash('api', key).hi, 1)[0] === owner) return key
    }
  }

  #cut(id: NodeId): void {
    const { nodeIds, network } = this.#fleet.world
    for (const other of nodeIds)
      if (this.#lost.includes(other) || this.#cutOff.has(other) !== this.#cutOff.has(id))
        network.cut(id, other)
  }
}

/** Both the least and the most are within 0.5 of this rate. */
const about = (perSecond: number) => [expect.closeTo(perSecond, 0), expect.closeTo(perSecond, 0)]

describe.for([0, 1_000, 3_000, 8_000])('new pods that start %i ms after a loss', (waitMs) => {
  test.for([
    { name: 'two of three pods in turn', pods: 3, losses: [1, 1] },
    { name: 'the same with overshoot', pods: 3, losses: [1, 1], settings: QUARTER },
    { name: 'thirty pods in turn', pods: 3, losses: Array<number>(30).fill(1) },
    { name: 'two of five pods, twice', pods: 5, losses: [2, 2] },
    { name: 'a third of twelve pods, twice', pods: 12, losses: [4, 4] },
  ] as const)('restore the whole limit: $name', ({ pods: count, losses, ...rest }) => {
    const pods = new Pods(count, 'settings' in rest ? rest.settings : {})
    for (const lost of losses) {
      pods.lose(pods.ready.filter((_, at) => at % 3 === 1).slice(0, lost), waitMs)
      pods.add(lost)
    }
    expect(pods.ratesAt()).toEqual(about(10))
  })
})

test('pods that were replaced count neither as missing nor in a share', () => {
  const pods = new Pods(5)
  pods.lose(pods.ready.slice(1, 3), 8_000)
  expect(pods.ratesAt()).toEqual(about(6))
  pods.add(2)
  pods.lose(pods.ready.slice(1, 2), 8_000)
  expect(pods.ratesAt()).toEqual(about(10))
  pods.add(1)
  pods.split(pods.ready.slice(1, 3))
  expect([pods.ratesAt(pods.side(false)), pods.ratesAt(pods.side(true))]).toEqual([
    about(6),
    about(4),
  ])
})

describe.for([0, 1_000, 12_000])('new pods that start %i ms after a split', (waitMs) => {
  test.for([
    { few: 2, many: 3, rates: [4, 10] },
    { few: 3, many: 3, rates: [5, 5] },
    { few: 4, many: 8, rates: [3.3, 10] },
  ])('of $few and $many help only a majority', ({ few, many, rates }) => {
    const pods = new Pods(few + many)
    pods.split(pods.ready.slice(0, few), waitMs)
    pods.add(many + 1, true)
    expect(pods.ratesAt(pods.side(false))).toEqual(about((10 * many) / (few + many)))
    pods.add(few)
    const sides = [pods.side(true), pods.side(false)]
    expect(sides.map((side) => pods.ratesAt(side))).toEqual(rates.map(about))
  })
})
