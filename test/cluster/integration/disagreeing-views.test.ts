import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Message } from '../../../cluster/message.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { OWNERSHIP_TRANSFER_MS_MAX } from '../../../cluster/routing/resource-limits.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import { decodeMessage, encodeMessage } from '../../../cluster/wire/message-codec.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import { HOPS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { Node } from '../../../src/core/node/node.ts'
import { NOW_MS } from '../../support/core/limiters.ts'
import { memberRecord, n1, n2, n3, nodeOptions } from '../../support/core/nodes.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

const IDS = ['n0', 'n1', 'n2', 'n3'] as NodeId[]
const RULE = ruleOf(policyOf(100, 1_000, 100))

/**
 * Nodes that each get a different ring at the start. Afterwards only forwards and replies reach
 * them, so that their wrong views never change.
 */
class DisagreeingNodes {
  readonly nodes: readonly Node[]
  readonly answers = new Map<string, Answer[]>()
  /** The hops of each forwarded check, with sender and receiver. */
  readonly hops: number[] = []
  readonly paths: [from: number, to: number][] = []
  nowMs = NOW_MS

  /**
   * `views[i][j]`: whether node i believes that node j is in the ring. `links[i][j]`: whether i
   * reaches j.
   */
  constructor(views: readonly boolean[][], links: readonly boolean[][]) {
    this.nodes = IDS.map((id, at) => {
      const self = memberRecord(id, views[at]?.[at] ? 'active' : 'joining')
      const options = nodeOptions([RULE], { self, joinsCluster: true })
      const node = new Node(options, seededRandom(at), NOW_MS)
      const members = IDS.map((other, to) =>
        memberRecord(other, views[at]?.[to] ? 'active' : 'joining'),
      )
      node.receive('n9' as NodeId, { type: 'membership-sync', view: 0, members }, NOW_MS)
      for (const [to, other] of IDS.entries()) {
        if (to !== at && links[at]?.[to])
          node.receive(other, { type: 'link-up', protocolVersion: PROTOCOL_VERSION }, NOW_MS)
      }
      return node
    })
    for (const node of this.nodes) node.drain(NOW_MS)
  }

  submit(at: number, key: string): void {
    const outcome = (this.nodes[at] as Node).check({ rule: 'rule', key, cost: 1 }, this.nowMs)
    if (outcome.type === 'rejected') throw new Error(outcome.detail)
    if (outcome.type === 'answer') this.#recordAnswer(`${at}/at once/${key}`, outcome)
    else this.answers.set(`${at}/${outcome.id}`, [])
  }

  /**
   * Delivers everything immediately until nothing is left. `loses` selects the frames that are
   * lost.
   */
  settle(isLost: (from: number, to: number) => boolean = () => false): void {
    for (let round = 0; round < 20; round++) {
      for (const [at, node] of this.nodes.entries()) {
        const effects = node.drain(this.nowMs)
        for (const { id, answer } of effects.answers) this.#recordAnswer(`${at}/${id}`, answer)
        for (const outbound of effects.messages) {
          if (outbound.type !== 'send') continue
          const to = IDS.indexOf(outbound.to)
          if (!isLost(at, to)) this.#deliver(at, to, outbound.message)
        }
      }
    }
  }

  advance(byMs: number, isLost: (from: number, to: number) => boolean): void {
    for (const untilMs = this.nowMs + byMs; this.nowMs < untilMs;) {
      this.nowMs += TICK_MS
      for (const node of this.nodes) node.tick(this.nowMs)
      this.settle(isLost)
    }
  }

  #deliver(from: number, to: number, message: Message): void {
    if (message.type !== 'forward' && message.type !== 'reply') return
    const decoded = decodeMessage(encodeMessage(message))
    if (decoded.type === 'malformed') throw new Error(decoded.reason)
    if (message.type === 'forward') this.paths.push([from, to])
    if (message.type === 'forward') this.hops.push(...message.checks.map(({ hops }) => hops))
    this.nodes[to]?.receive(IDS[from] as NodeId, decoded.message, this.nowMs)
  }

  #recordAnswer(check: string, answer: Answer): void {
    this.answers.set(check, [...(this.answers.get(check) ?? []), answer])
  }
}

const matrix = fc.array(fc.array(fc.boolean(), { minLength: 4, maxLength: 4 }), {
  minLength: 4,
  maxLength: 4,
})
/** Links exist in both directions or not at all. */
const links = matrix.map((cells) =>
  cells.map((row, a) => row.map((_, b) => cells[Math.min(a, b)]?.[Math.max(a, b)] === true)),
)
const allLinked = IDS.map(() => IDS.map(() => true))
const requests = fc.array(fc.tuple(fc.nat(3), fc.nat(20)), { minLength: 1, maxLength: 20 })

describe('nodes with different rings', () => {
  it('answer every check exactly once, and forward none more often than allowed (invariants 12, 13)', async () => {
    const property = fc.property(matrix, requests, (views, submitted) => {
      const cluster = new DisagreeingNodes(views, allLinked)
      for (const [at, key] of submitted) cluster.submit(at, `key ${key}`)
      cluster.settle()
      cluster.advance(OWNERSHIP_TRANSFER_MS_MAX, () => false)
      for (const answers of cluster.answers.values()) expect(answers.length).toBeGreaterThan(0)
      expect([...cluster.answers.values()].flat()).toHaveLength(submitted.length)
      expect(cluster.hops.every((hops) => hops >= 1 && hops <= HOPS_MAX)).toBe(true)
      expect(cluster.hops.length).toBeLessThanOrEqual(HOPS_MAX * submitted.length)
    })
    await fc.assert(property, { numRuns: sampledRuns(60) })
  })

  it('never send a check back to its sender', async () => {
    const property = fc.property(matrix, fc.nat(3), fc.nat(50), (views, at, key) => {
      const cluster = new DisagreeingNodes(views, allLinked)
      cluster.submit(at, `key ${key}`)
      cluster.settle()
      const [first, second] = cluster.paths
      expect(second === undefined || second[1] !== first?.[0]).toBe(true)
    })
    await fc.assert(property, { numRuns: sampledRuns(60) })
  })

  it('answer every check within 600 ms even if frames are lost between any of them', async () => {
    const property = fc.property(
      matrix,
      links,
      matrix,
      requests,
      (views, linked, lost, submitted) => {
        const cluster = new DisagreeingNodes(views, linked)
        const isLost = (from: number, to: number) => lost[from]?.[to] === true
        for (const [at, key] of submitted) cluster.submit(at, `key ${key}`)
        cluster.settle(isLost)
        cluster.advance(600, isLost)
        const unanswered = [...cluster.answers].filter(([, answers]) => answers.length === 0)
        expect(unanswered).toEqual([])
        expect([...cluster.answers.values()].flat()).toHaveLength(submitted.length)
        expect(cluster.hops.every((hops) => hops <= HOPS_MAX)).toBe(true)
      },
    )
    await fc.assert(property, { numRuns: sampledRuns(30) })
  })
})

it('an answer is not exact if only its owner misses a member', () => {
  const cluster = settledCluster()
  const key = cluster.keyOwnedBy(n1)
  cluster.network.cut(n1, n3)
  cluster.hangUp(n1, n3)
  cluster.advance(100)
  expect(cluster.check(n1, { key }).consistency).toBe('partitioned')
  expect(cluster.check(n2, { key })).toMatchObject({ decidedBy: 'owner', consistency: 'degraded' })
})
