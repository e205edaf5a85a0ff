import { describe, expect, test } from 'vitest'
import { CALM_AFTER_MS } from '../../../cluster/scheduler/tick-schedule.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { ALIGNED, limitBy } from '../../support/core/policies.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const BURST = 10_000
const RULE: Rule = {
  name: 'demo',
  limits: [limitBy(ALIGNED, BURST, 86_400_000)],
  overshoot: { tokens: 800 },
  hasNoHeaders: true,
}
const AGREEMENT_MS = 8_000

/** n1 owns the key. Its last tick has just ended, so the next one comes after `TICK_MS`. */
function start({ nodes = 9, isCalm = true } = {}) {
  const cluster = settledCluster({ nodes, rules: [RULE] })
  cluster.advance(AGREEMENT_MS)
  const owner = cluster.node(n1)
  if (isCalm) owner.replica.tickSchedule.onChange(cluster.nowMs - CALM_AFTER_MS)
  const key = cluster.keyOwnedBy(n1)
  let booked = 0
  owner.overshoot.owner.onBooked = () => booked++
  /** The message arrives within one millisecond. */
  const send = (from: NodeId, to: NodeId) => {
    cluster.node(from).overshoot.sync.hurry(to)
    cluster.pump()
    cluster.advance(1)
  }
  const report = (from: NodeId, checks = 1) => {
    for (let count = 0; count < checks; count++)
      expect(cluster.check(from, { key }).decidedBy).toBe('at_once')
    send(from, n1)
  }
  return { cluster, owner, key, send, report, booked: () => booked }
}

describe('a calm owner in a large cluster', () => {
  test('books the reports of several peers at its next tick, and not for another key', () => {
    const { cluster, owner, report, booked } = start()
    report(n2)
    report(n3)
    const others = Array.from({ length: 100 }, (_, at) => `other-${at}`)
    for (const key of others) owner.check({ rule: 'demo', key, cost: 1 }, cluster.nowMs)
    expect(booked()).toBe(0)
    owner.tick(cluster.nowMs)
    expect(booked()).toBe(2)
  })

  test('books them before it decides their key', () => {
    const { cluster, key, report } = start()
    report(n2, 3)
    expect(cluster.check(n1, { key }).remaining).toBe(BURST - 4)
  })

  test('books them before it writes to their sender, which then holds nothing', () => {
    const { cluster, send, report, booked } = start()
    report(n2)
    send(n1, n3)
    expect(booked()).toBe(0)
    send(n1, n2)
    expect(booked()).toBe(1)
    expect(cluster.node(n2).overshoot.sync.isReported).toBe(true)
  })

  test('lets 64 of them wait, and no more', () => {
    const { report, booked } = start()
    report(n2, 64)
    expect(booked()).toBe(0)
    report(n3)
    expect(booked()).toBe(65)
    report(n3, 64)
    expect(booked()).toBe(65)
  })

  test('books them before it leaves, so that they count although their sender dies', () => {
    const { cluster, key, report } = start()
    report(n2, 3)
    cluster.kill(n2)
    cluster.leave(n1)
    expect(cluster.check(n3, { key, cost: 0 }).remaining).toBe(BURST - 3)
  })

  test('books them before its rules change', () => {
    const { cluster, owner, report, booked } = start()
    report(n2)
    owner.changeRules([], cluster.nowMs)
    expect(booked()).toBe(1)
  })
})

test.each([
  ['in a small cluster', { nodes: 3 }],
  ['after a change', { isCalm: false }],
])('an owner books a report at once %s', (_, options) => {
  const { cluster, report, booked } = start(options)
  report(n2)
  expect(cluster.nowMs % TICK_MS).toBe(1)
  expect(booked()).toBe(1)
})
