import { describe, expect, it } from 'vitest'
import { type Random, seededRandom } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { DEMO, settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'
import { mainCases } from '../../support/main-cases.ts'

const SEEDS = Array.from({ length: 40 }, (_, index) => index + 1)
const RUN_MS = 10_000
const STEP_MS = 10
/** Maximum duration of a check, whatever happens. */
const ANSWER_MS = 600
const KEYS = ['a', 'b', 'c']

/**
 * Two tokens per second: its slices live for minutes, so that replicas can be compared after a run.
 */
const SLOW: Rule = { name: 'slow', limits: [{ rate: { count: 120, periodMs: 60_000 }, burst: 60 }] }

interface PendingCheck {
  readonly by: NodeId
  readonly startCount: number
  readonly atMs: number
  readonly answer: () => Answer | undefined
}

/** A cluster with random kills, restarts, partitions, losses and checks, determined by a seed. */
class FaultRun {
  readonly cluster: VirtualCluster
  readonly #random: Random
  readonly #startCounts = new Map<NodeId, number>()
  readonly #dead = new Set<NodeId>()
  #pendingChecks: PendingCheck[] = []
  answered = 0
  lost = 0

  constructor(seed: number) {
    this.#random = seededRandom(seed)
    this.cluster = settledCluster({
      nodes: 3 + this.#random.nextInt(3),
      rules: [SLOW, DEMO],
      seed,
      network: {
        delay: { minMs: 1, maxMs: 1 + this.#random.nextInt(20) },
        gossipLoss: this.#random.nextInt(4) / 10,
        gossipDuplicates: this.#random.nextInt(4) / 10,
      },
    })
  }

  run(): void {
    for (let passedMs = 0; passedMs < RUN_MS; passedMs += STEP_MS) {
      if (this.#random.nextInt(30) === 0) this.#injectFault()
      for (let check = this.#random.nextInt(4); check > 0; check--) this.#sendCheck()
      this.#advance()
    }
  }

  /** Ends all faults. Pending checks are answered, and the nodes agree on the ring. */
  heal(): void {
    this.cluster.network.healAll()
    for (const id of this.#dead) this.#start(id)
    while (this.#pendingChecks.length > 0) this.#advance()
    this.cluster.settle()
  }

  /** The counts of the slow rule's keys on each node. */
  countsByNode(): string[] {
    return this.cluster.ids.map((id) => this.cluster.counts(id, KEYS, 'slow').sort().join('\n'))
  }

  #advance(): void {
    this.cluster.advance(STEP_MS)
    this.#pendingChecks = this.#pendingChecks.filter((pending) => {
      const answer = pending.answer()
      const died = this.#dead.has(pending.by) || this.#startCount(pending.by) !== pending.startCount
      if (answer !== undefined) this.answered += 1
      else if (died) this.lost += 1
      else if (this.cluster.nowMs - pending.atMs <= ANSWER_MS) return true
      else
        throw new Error(
          `${pending.by} has not answered for ${this.cluster.nowMs - pending.atMs} ms`,
        )
      return false
    })
  }

  #sendCheck(): void {
    const by = this.#pick(this.#live())
    const rule = this.#random.nextInt(2) === 0 ? 'slow' : 'demo'
    const cost = this.#random.nextInt(8) === 0 ? 5 : 1
    const answer = this.cluster.ask(by, { rule, key: this.#pick(KEYS), cost })
    this.#pendingChecks.push({
      by,
      startCount: this.#startCount(by),
      atMs: this.cluster.nowMs,
      answer,
    })
  }

  #injectFault(): void {
    const { network, ids } = this.cluster
    const [target, other] = [this.#pick(ids), this.#pick(ids)]
    switch (this.#random.nextInt(7)) {
      case 0:
        if (this.#live().length > 1 && !this.#dead.has(target)) this.#kill(target)
        break
      case 1:
      case 2:
        if (this.#dead.has(target)) this.#start(target)
        break
      case 3:
        if (target !== other) network.cut(target, other)
        break
      case 4:
        if (target !== other) network.cutOneWay(target, other)
        break
      case 5:
        network.isolate(target)
        break
      default:
        network.healAll()
    }
  }

  #kill(id: NodeId): void {
    this.#dead.add(id)
    this.cluster.kill(id)
  }

  #start(id: NodeId): void {
    this.#dead.delete(id)
    this.#startCounts.set(id, this.#startCount(id) + 1)
    this.cluster.start(id)
  }

  #startCount(id: NodeId): number {
    return this.#startCounts.get(id) ?? 0
  }

  #live(): NodeId[] {
    return this.cluster.ids.filter((id) => !this.#dead.has(id))
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.nextInt(items.length)] as Item
  }
}

describe('a run with random faults', () => {
  it.each(mainCases(10, SEEDS))(
    'answers every check and leaves all replicas equal (seed %d)',
    (seed) => {
      const faultRun = new FaultRun(seed)
      faultRun.run()
      faultRun.heal()
      expect(faultRun.answered).toBeGreaterThan(1_000)
      faultRun.cluster.until(() => new Set(faultRun.countsByNode()).size === 1, 60_000)
      expect(faultRun.countsByNode()[0]).not.toBe('')
    },
  )
})

describe('a run without faults', () => {
  it.each([1, 2, 3])('admits exactly as much as a single bucket (seed %d)', (seed) => {
    const random = seededRandom(seed)
    const cluster = settledCluster({ nodes: 3 + seed, seed })
    const owner = cluster.ids[seed] as NodeId
    const key = cluster.keyOwnedBy(owner)
    const pending: (() => Answer | undefined)[] = []
    const sendCheck = (id: NodeId) => pending.push(cluster.ask(id, { key }))
    for (let check = 0; check < 150; check++) sendCheck(owner)
    for (let passedMs = 1; passedMs <= 3_000; passedMs++) {
      cluster.advance(1)
      // The owner is checked every millisecond, and last, so that no refilled token is left.
      for (let check = random.nextInt(4); check > 0; check--)
        sendCheck(cluster.ids[random.nextInt(cluster.ids.length)] as NodeId)
      sendCheck(owner)
    }
    cluster.advance(100)
    const answers = pending.map((answer) => answer())
    expect(answers).not.toContain(undefined)
    expect(answers.filter((answer) => answer?.allowed)).toHaveLength(100 + 3_000 / 10)
    expect(new Set(answers.map((answer) => answer?.consistency))).toEqual(new Set(['exact']))
    expect(new Set(answers.map((answer) => answer?.overshootBound))).toEqual(new Set([0]))
  })
})
