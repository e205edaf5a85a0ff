import { describe, expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'
import { clusterWithKey } from '../owned-key.ts'

// A process that was stopped for seconds does not know what other nodes decided meanwhile.

const BURST = 100

function clusterAfterStall(forMs: number) {
  const limit = { rate: { count: BURST, periodMs: 3_600_000 }, burst: BURST }
  const { cluster, key } = clusterWithKey({ rules: [{ name: 'demo', limits: [limit] }] })
  const submit = (node: NodeId) => cluster.ask(node, { key })
  cluster.stop(n1)
  const answers: ReturnType<typeof submit>[] = []
  for (let second = 0; second * 1_000 < forMs; second++) {
    for (let check = 0; check < BURST; check++) answers.push(submit(n2))
    cluster.advance(1_000)
  }
  const admitted = () => answers.filter((answer) => answer()?.allowed === true).length
  return { cluster, submit, answers, admitted }
}

describe('an owner that continues after a stall of 5 s', () => {
  test('gets the admissions of others before it decides, whatever request comes first', () => {
    const { cluster, submit, answers, admitted } = clusterAfterStall(5_000)
    const before = admitted()
    expect(before).toBeGreaterThan(0)
    const { catchUp } = cluster.resume(n1)
    for (let check = 0; check < BURST; check++) answers.push(submit(n1))
    catchUp()
    cluster.advance(500)
    expect(answers.every((answer) => answer() !== undefined)).toBe(true)
    expect(admitted()).toBeLessThanOrEqual(BURST)
  })

  test('says degraded while the admissions of a peer are overdue', () => {
    const { cluster, submit } = clusterAfterStall(1_500)
    const { catchUp } = cluster.resume(n1)
    cluster.network.clog(n1, n2, 900)
    const answer = submit(n1)
    catchUp()
    cluster.advance(600)
    expect(answer()).toMatchObject({ decidedBy: 'owner', consistency: 'degraded' })
    cluster.advance(2_000)
    expect(submit(n1)()).toMatchObject({ decidedBy: 'owner', consistency: 'exact' })
  })

  test('answers within the maximum time of an ownership transfer', () => {
    const { cluster, submit } = clusterAfterStall(5_000)
    const { catchUp } = cluster.resume(n1)
    const answer = submit(n1)
    catchUp()
    cluster.advance(110)
    expect(answer()).toBeDefined()
  })
})

test('an owner that was stopped for less than a second decides immediately', () => {
  const { cluster, submit } = clusterAfterStall(900)
  cluster.resume(n1)
  expect(submit(n1)()).toBeDefined()
})

test('a single node decides immediately after a stall', () => {
  const cluster = settledCluster({ nodes: 1 })
  cluster.stop(n1)
  cluster.advance(5_000)
  cluster.resume(n1)
  expect(cluster.ask(n1, { key: 'k' })()).toMatchObject({ allowed: true })
})
