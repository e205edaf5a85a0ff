import { describe, expect, test } from 'vitest'
import { FRAME_NEAR_KEYS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { createBillingCalendar } from '../../../src/rules/values/billing-calendar.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { ALIGNED, FIRST_HIT, limitBy, policyOf, SLIDING } from '../../support/core/policies.ts'
import { settledCluster, type VirtualClusterOptions } from '../../support/core/virtual-cluster.ts'

const DAY_MS = 86_400_000
const QUOTA = limitBy(ALIGNED, 20, DAY_MS)
const AGREEMENT_MS = 4_000

function ruleWith(limit: LimitPolicy): Rule {
  return { name: 'demo', limits: [limit], overshoot: { tokens: 4 } }
}

/** Three nodes. n1 owns the key, and the others have a cap of 2. */
function start(limit = QUOTA, options: VirtualClusterOptions = {}) {
  const cluster = settledCluster({ rules: [ruleWith(limit)], ...options })
  cluster.advance(AGREEMENT_MS)
  const key = cluster.keyOwnedBy(n1)
  const check = (id: NodeId, cost = 1) => cluster.check(id, { key, cost })
  const used = (id = n1) => limit.burst - check(id, 0).remaining
  return { cluster, key, check, used }
}

test('a node admits its cap at once, and its next check takes the reports along', () => {
  const { check } = start()
  const atOnce = { allowed: true, decidedBy: 'at_once', consistency: 'bounded', overshootBound: 4 }
  expect([check(n2), check(n2), check(n2), check(n2)]).toMatchObject([
    atOnce,
    atOnce,
    { decidedBy: 'owner', remaining: 17 },
    atOnce,
  ])
})

test('the owner decides near the limit, and no longer when the tokens are back', () => {
  const { cluster, check } = start(policyOf(1, 1_000, 20))
  check(n1, 20)
  cluster.advance(600)
  expect(check(n2).decidedBy).toBe('owner')
  cluster.advance(12_500)
  expect(check(n3)).toMatchObject({ decidedBy: 'at_once', remaining: 12 })
})

test('the owner decides the first check with limits of its own, even if they equal those of the rule', () => {
  const { cluster, key } = start()
  const deciders = [1, 2].map(() => cluster.check(n2, { key, limits: [QUOTA] }).decidedBy)
  expect(deciders).toEqual(['owner', 'at_once'])
})

test.each([0, 6])('a key is listed when it is near former limits, after %i others', (others) => {
  const { cluster, key, check } = start()
  const limits = [limitBy(ALIGNED, 10, DAY_MS)]
  cluster.check(n2, { key, limits })
  for (let at = 0; at < others; at++)
    cluster.check(n1, { key, limits: [limitBy(ALIGNED, 100 + at, DAY_MS)] })
  check(n1, 12)
  cluster.advance(1_200)
  expect(cluster.check(n2, { key, limits }).allowed).toBe(false)
})

test('a check does not overtake a penalty of its key', () => {
  const { cluster, key, check } = start()
  cluster.node(n2).adjust('penalise', { rule: 'demo', key, cost: 20 }, cluster.nowMs)
  expect(check(n2).allowed).toBe(false)
})

describe('a late report', () => {
  test.each([
    ['a bucket', policyOf(20, 400, 20)],
    ['an aligned window', limitBy(ALIGNED, 20, 400)],
    ['a sliding window', limitBy(SLIDING, 20, 400)],
  ])('takes no tokens that %s has freed since', (_, limit) => {
    const { cluster, check } = start(limit)
    cluster.advance(400 - (cluster.nowMs % 400))
    cluster.network.clog(n2, n1, 600)
    expect(check(n2, 2).decidedBy).toBe('at_once')
    cluster.advance(598)
    check(n1, 10)
    cluster.advance(5)
    expect(check(n1, 10).allowed).toBe(true)
    cluster.advance(600)
    expect(cluster.node(n2).overshoot.sync.isReported).toBe(true)
  })

  test.each(['refund', 'reset'] as const)(
    'drains in the time since a %s has emptied the bucket of earlier reports',
    (action) => {
      const { cluster, key, check, used } = start(policyOf(4, 1_000, 20))
      for (const id of [n2, n3]) {
        check(id, 2)
        check(id, 0)
      }
      cluster.adjust(n1, action, { key, cost: 4 })
      cluster.advance(50)
      cluster.network.clog(n2, n1, 600)
      expect(check(n2, 2).decidedBy).toBe('at_once')
      cluster.advance(600)
      check(n2, 0)
      expect(used()).toBe(0)
    },
  )

  test('drains in the time before a refund that has found the bucket empty', () => {
    const { cluster, key, check, used } = start(policyOf(4, 1_000, 20))
    check(n1, 2)
    cluster.advance(500)
    cluster.network.clog(n2, n1, 600)
    expect(check(n2, 2).decidedBy).toBe('at_once')
    cluster.advance(590)
    cluster.adjust(n1, 'refund', { key, cost: 1 })
    cluster.advance(10)
    check(n2, 0)
    expect(used()).toBe(0)
  })

  test('reaches the replicas, although its slice has long ended', () => {
    const { cluster, key, check } = start(limitBy(SLIDING, 20, 8_000))
    cluster.network.clog(n2, n1, 2_500)
    check(n2)
    for (let round = 0; round < 7; round++) {
      cluster.advance(500)
      if (round < 5) check(n1)
    }
    expect(cluster.counts(n1, [key])).toHaveLength(6)
    expect(cluster.counts(n3, [key])).toEqual(cluster.counts(n1, [key]))
  })
})

test.each(['refund', 'reset'] as const)(
  'a %s at another node also covers unreported tokens',
  (action) => {
    const { cluster, key, check, used } = start()
    expect(check(n2, 2).decidedBy).toBe('at_once')
    cluster.advance(2)
    cluster.adjust(n3, action, { key, cost: 5 })
    expect(check(n3).decidedBy).toBe('at_once')
    cluster.advance(1_000)
    expect(used()).toBe(1)
  },
)

test('a late report does not bring back the former tier of its key', () => {
  const [free, pro] = [policyOf(10, 60_000, 10), [policyOf(1_000, 3_600_000, 1_000)]]
  const rules = [{ ...ruleWith(free), individualLimits: [pro], tierLimits: [pro] }]
  const { cluster, key, check } = start(free, { rules })
  expect(check(n2).decidedBy).toBe('at_once')
  cluster.advance(5)
  cluster.check(n1, { key, cost: 900, limits: pro })
  cluster.advance(1_000)
  const state = cluster.node(n1).limiter.ruleWithLimits('demo', pro)
  expect(state?.isDeciding(state.hash(key))).toBe(true)
  expect(cluster.check(n1, { key, cost: 0, limits: pro }).remaining).toBe(99)
})

test('without headers, the estimate for a small bucket does not say that nothing remains', () => {
  const limit = policyOf(5, DAY_MS, 5)
  const { check } = start(limit, { rules: [{ ...ruleWith(limit), hasNoHeaders: true }] })
  expect(check(n2)).toMatchObject({ decidedBy: 'at_once', remaining: 1 })
})

test('a late report opens a window at its own time, and the owner opens a short one itself', () => {
  const { cluster, check } = start(limitBy(FIRST_HIT, 20, 60_000))
  cluster.network.clog(n2, n1, 600)
  check(n2)
  cluster.advance(500)
  check(n1, 19)
  cluster.advance(59_490)
  expect(check(n1, 0).remaining).toBe(0)
  cluster.advance(20)
  expect(check(n1, 20).allowed).toBe(true)
  expect(start(limitBy(FIRST_HIT, 20, 1_000)).check(n2).decidedBy).toBe('owner')
})

test('a side admits at once while it has the full limit', () => {
  const { cluster, check } = start()
  cluster.network.isolate(n3)
  cluster.advance(8_000)
  expect(check(n2)).toMatchObject({ decidedBy: 'at_once', consistency: 'partitioned' })
})

test('a killed node loses at most its cap', () => {
  const { cluster, check, used } = start()
  for (let checks = 0; checks < 8; checks++) check(n2)
  cluster.kill(n2)
  cluster.advance(6_000)
  expect(used()).toBe(8 - 2)
})

test('a report that a killed owner has not got counts at the next one', () => {
  const { cluster, check, used } = start()
  check(n2, 2)
  cluster.kill(n1)
  cluster.advance(6_000)
  expect(used(n3)).toBe(2)
})

test('a report waits for the next owner while its owner is silent', () => {
  const { cluster, check, used } = start()
  cluster.network.isolate(n1)
  cluster.advance(800)
  expect(check(n2, 2).decidedBy).toBe('at_once')
  cluster.advance(20_000)
  expect(used(n3)).toBe(2)
})

test('an owner sends counts between its rounds only if they exceed the overshoot', () => {
  const { cluster, key } = start()
  const owner = cluster.node(n1)
  const areUrgent = [4, 1].map((cost) => {
    owner.check({ rule: 'demo', key, cost }, cluster.nowMs)
    return owner.limiter.flushRequested
  })
  expect(areUrgent).toEqual([false, true])
})

test('a node that is cut off stops admitting at once, and reports after the split', () => {
  const rules = [{ ...ruleWith(QUOTA), onPartition: 'closed' } as const]
  const { cluster, check, used } = start(QUOTA, { rules })
  cluster.network.isolate(n2)
  expect(check(n2).decidedBy).toBe('at_once')
  cluster.advance(2_500)
  expect(check(n2).reason).toBe('partition_closed')
  cluster.advance(8_000)
  cluster.hangUp(n1, n2)
  cluster.network.healAll()
  cluster.advance(12_000)
  expect(used()).toBe(1)
  expect(check(n2).decidedBy).toBe('at_once')
})

test('a new owner gives no token of a quota that is used up until its billing day', () => {
  const calendar = createBillingCalendar('month', 'UTC')
  const { cluster, key } = start(limitBy({ type: 'calendar-window', calendar }, 20, 31 * DAY_MS))
  // The period ends in an hour. By the counts alone, it has ended already.
  const account = { billingDay: cluster.nowMs + 3_600_000 - 31 * DAY_MS, usage: 'no' } as const
  cluster.check(n1, { key, cost: 20, account })
  cluster.advance(1_000)
  cluster.kill(n1)
  cluster.advance(6_000 + AGREEMENT_MS)
  const ofOtherKey = [n2, n3].map((id) => cluster.check(id, { key: 'unused' }).decidedBy)
  expect(ofOtherKey).toContain('at_once')
  const answers = [n2, n3].map((id) => cluster.ask(id, { key, account }))
  cluster.advance(10)
  expect(answers.map((answer) => answer()?.allowed)).toEqual([false, false])
})

test('a list of near keys may need several frames', () => {
  const { cluster } = start(QUOTA, { nodes: 2, keysMax: 8_192 })
  const keys = Array.from({ length: 3 * FRAME_NEAR_KEYS_MAX }, (_, index) => `used up ${index}`)
  for (const key of keys) cluster.ask(n1, { key, cost: 20 })
  cluster.advance(1_000)
  const answers = keys.map((key) => cluster.ask(n2, { key }))
  cluster.advance(10)
  expect(answers.filter((answer) => answer()?.allowed !== false)).toEqual([])
  expect(cluster.check(n2, { key: cluster.keyOwnedBy(n1) }).decidedBy).toBe('at_once')
})

test('a node admits at once as soon as it and the owner have the setting', () => {
  const { cluster, check } = start()
  for (const id of [n1, n2, n3])
    cluster.node(id).changeRules([{ name: 'demo', limits: [QUOTA] }], cluster.nowMs)
  cluster.advance(AGREEMENT_MS)
  const deciders = [n1, n2, n3].map((id) => {
    cluster.node(id).changeRules([ruleWith(QUOTA)], cluster.nowMs)
    cluster.advance(AGREEMENT_MS)
    return check(n2).decidedBy
  })
  expect(deciders).toEqual(['owner', 'at_once', 'at_once'])
})

test('the answers of one node count down, also across those of the owner', () => {
  const { check } = start()
  expect([1, 2, 3, 4, 5, 6].map(() => check(n2).remaining)).toEqual([19, 18, 17, 16, 15, 14])
})

describe('with tokens for each node', () => {
  const startPerNode = (limit: LimitPolicy, nodes: number, tokens = 1) =>
    start(limit, { nodes, rules: [{ ...ruleWith(limit), overshoot: { tokens, isPerNode: true } }] })

  test.each([
    ['a bucket', policyOf(1, 60_000, 3), 5],
    ['a window', limitBy(ALIGNED, 3, DAY_MS), 3],
  ])('%s gets the bound that each answer states', (_, limit, bound) => {
    const { cluster, key, check } = startPerNode(limit, 6)
    expect(check(n1, 0).overshootBound).toBe(bound)
    const answers = [n1, n1, ...cluster.ids].map((id) => cluster.ask(id, { key }))
    cluster.advance(10)
    expect(answers.filter((answer) => answer()?.allowed)).toHaveLength(3 + bound)
  })

  test('a debt of many bursts outlasts its counts and its owner', () => {
    const { cluster, key, check } = startPerNode(policyOf(1, 1_000, 2), 7, 2)
    for (const id of cluster.ids) cluster.ask(id, { key, cost: 2 })
    cluster.advance(7_000)
    cluster.node(n1).leave(cluster.nowMs)
    cluster.advance(1_000)
    expect(check(n2).retryAfterMs).toBeCloseTo(5_000, -2)
  })
})

test.each([{ tokens: 1, isPerNode: true }, { tokens: 12 }] as const)(
  'with %j, a leave and a join do not pause a key that keeps its owner',
  (overshoot) => {
    const limit = policyOf(1_000, 1_000, 1_000)
    const { cluster, key } = start(limit, { rules: [{ ...ruleWith(limit), overshoot }] })
    const [node, request] = [cluster.node(n2), { rule: 'demo', key, cost: 1 }]
    const changes = [
      () => cluster.node(n3).leave(cluster.nowMs),
      () => cluster.kill(n3),
      () => cluster.start(n3),
    ]
    for (const change of changes) {
      change()
      for (let ms = 0; ms < 1_500; ms += 50) {
        cluster.advance(50)
        expect(node.estimate(request, cluster.nowMs)?.decider).toBe('prepaid')
      }
    }
  },
)

test('a key in a higher tier is admitted at once, and leaves the list when it is idle', () => {
  const [free, pro] = [policyOf(10, 10_000, 5), [policyOf(1_000, 10_000, 1_000)]]
  const rules = [{ ...ruleWith(free), individualLimits: [pro], tierLimits: [pro] }]
  const { cluster, key, check } = start(free, { rules })
  check(n1, 5)
  cluster.check(n1, { key, cost: 100, limits: pro })
  cluster.advance(600)
  expect(cluster.check(n2, { key, limits: pro }).decidedBy).toBe('at_once')
  expect(check(n3).decidedBy).toBe('owner')
  cluster.check(n1, { key, cost: 0, limits: pro })
  cluster.advance(15_000)
  expect([...cluster.node(n1).overshoot.lister.nearKeys.ids()]).toEqual([])
})

test('an owner lists a key that other nodes have used up during its pause', () => {
  const rules = [{ ...ruleWith(QUOTA), onPartition: 'open' } as const]
  const { cluster, check } = start(QUOTA, { rules })
  cluster.stop(n1)
  cluster.advance(2_000)
  expect(check(n2, 20).allowed).toBe(true)
  cluster.advance(1_000)
  cluster.resume(n1).catchUp()
  cluster.advance(3_000)
  expect(check(n3).allowed).toBe(false)
})

test('a refused key is admitted at once again soon after a reset', () => {
  const { cluster, key, check } = start(policyOf(20, DAY_MS, 20))
  check(n1, 20)
  check(n1)
  cluster.adjust(n1, 'reset', { key, cost: 0 })
  cluster.advance(6_500)
  expect(check(n2)).toMatchObject({ decidedBy: 'at_once', remaining: 19 })
})

test('in a small cluster, a slow caller sees each token that a bucket has not refilled', () => {
  const { cluster, check } = start(policyOf(40, 1_800_000, 40))
  const remaining = [n2, n3, n2].map((id) => {
    cluster.advance(1_200)
    return check(id).remaining
  })
  expect(remaining).toEqual([39, 38, 37])
})

test('in a small cluster, a key that moves to a tier whose quota it has used up is refused at once', () => {
  const rate = policyOf(10, 1_000, 10)
  const pro = [policyOf(100, 1_000, 100), limitBy(ALIGNED, 1_000, DAY_MS)]
  const tiers = { limits: [rate, QUOTA], individualLimits: [pro], tierLimits: [pro] }
  const { cluster, key, check } = start(rate, { rules: [{ ...ruleWith(rate), ...tiers }] })
  cluster.check(n1, { key, cost: 20, limits: pro })
  cluster.advance(3_000)
  expect(check(n2).allowed).toBe(false)
})
