import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { Answer, CheckRequest } from '../../../src/core/limiter/check.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { CounterEvaluator } from '../../support/core/counter-evaluator.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'

let node: MemoryNode

function start(more: object) {
  const rule = { name: 'login', limits: [{ rate: '5/m', burst: 5 }], ...more }
  node = new MemoryNode(parseRulesValue({ version: 1, rules: [rule] }))
  return (cost = 1, key = 'alice') => node.check({ rule: 'login', key, cost }) as RuleAnswer
}

describe('a rule that blocks', () => {
  test('refuses everything of a key for so long after a refusal, whatever has come back', () => {
    const check = start({ block: '10m' })
    check(5)
    expect(check()).toMatchObject({ allowed: false, retryAfterMs: 600_000 })
    node.nowMs += 60_000
    expect(check()).toMatchObject({
      allowed: false,
      rule: 'login',
      reason: 'over_limit',
      retryAfterMs: 540_000,
    })
    node.nowMs += 540_000
    expect(check()).toMatchObject({ allowed: true, remaining: 4 })
  })

  test('blocks no key that has room, but cannot wait for its turn', () => {
    const check = start({ block: '10m', limits: [{ rate: '5/m', algorithm: 'leaky-bucket' }] })
    check()
    expect(node.check({ rule: 'login', key: 'alice', maxWaitMs: 0 })).toMatchObject({
      allowed: false,
    })
    expect(check()).toMatchObject({ allowed: true })
  })

  test('is not prolonged by trying, and blocks no other client', () => {
    const check = start({ block: '1m' })
    check(5)
    check()
    for (let tries = 0; tries < 5; tries++) {
      node.nowMs += 10_000
      expect(check()).toMatchObject({ allowed: false })
    }
    expect(check(1, 'bob')).toMatchObject({ allowed: true })
    node.nowMs += 10_000
    expect(check()).toMatchObject({ allowed: true })
  })

  test('blocks reservations, and is begun by one that is refused', async () => {
    const check = start({ block: '1m' })
    const reserve = (cost: number) => node.reserve({ rule: 'login', key: 'alice', cost }, 1_000)
    expect(await reserve(4)).toMatchObject({ answer: { allowed: true } })
    expect(await reserve(2)).toMatchObject({ answer: { allowed: false } })
    expect(check()).toMatchObject({ allowed: false, retryAfterMs: 60_000 })
    expect(await reserve(1)).toMatchObject({ answer: { allowed: false, rule: 'login' } })
  })

  test('blocks no longer when the key is begun anew', () => {
    const check = start({ block: '10m' })
    check(5)
    expect(check()).toMatchObject({ allowed: false })
    const reset = { rule: 'login', key: 'alice', cost: 0 }
    expect(node.adjust('reset', reset)).toMatchObject({ remaining: 5 })
    expect(check()).toMatchObject({ allowed: true, remaining: 4 })
  })

  test('answers a refund or a penalty of a blocked key like a check with cost 0', () => {
    const check = start({ block: '10m' })
    check(5)
    check()
    node.nowMs += 60_000
    for (const action of ['refund', 'penalise'] as const) {
      const answer = node.adjust(action, { rule: 'login', key: 'alice', cost: 2 })
      expect(answer).toMatchObject({ allowed: false, remaining: 0, retryAfterMs: 540_000 })
      expect(answer).toEqual(check(0))
    }
  })

  test('blocks under all its tiers', () => {
    const tiers = { free: { limits: [{ rate: '1/m' }] }, paid: { limits: [{ rate: '100/m' }] } }
    const rule = { name: 'api', tier: '{descriptor.plan}', tier_default: 'free', block: '1m' }
    node = new MemoryNode(parseRulesValue({ version: 1, tiers, rules: [rule] }))
    const as = (plan: string) => node.check({ rule: 'api', key: 'k', descriptor: () => plan })
    expect(as('free')).toMatchObject({ allowed: true })
    expect(as('free')).toMatchObject({ allowed: false })
    expect(as('paid')).toMatchObject({ allowed: false, rule: 'api' })
  })
})

describe('a block starts only by what the owner knows now', () => {
  const request = { rule: 'login', key: 'alice', cost: 1 }

  /**
   * The deny actions at two nodes. The refusals that `remote` gets are changed by `deliver`, and may
   * arrive late.
   */
  function startTwoNodes(deliver: (refusal: Answer) => Answer | Promise<Answer>) {
    const check = start({ block: '10m' })
    const { driver: backend, book } = node
    let resets = 0
    const counter = { add: () => void resets++, count: () => resets }
    const local = new CounterEvaluator(backend, book.consequences, counter)
    const remoteBackend = {
      check: (asked: CheckRequest) => {
        const answer = backend.check(asked) as Answer
        const isRefusal = asked.rule === 'login' && !answer.allowed
        return isRefusal ? deliver(answer) : answer
      },
      adjust: backend.adjust.bind(backend),
    }
    const remote = new CounterEvaluator(remoteBackend, book.consequences, counter)
    check(5)
    return { check, local, remote }
  }

  test('a refusal from before a reset arrives after it', async () => {
    const { check, local, remote } = startTwoNodes((refusal) => Promise.resolve(refusal))
    const asked = remote.check(request)
    expect(local.adjust('reset', request)).toMatchObject({ remaining: 5 })
    expect(await asked).toMatchObject({ allowed: true, remaining: 4 })
    expect(check()).toMatchObject({ allowed: true, remaining: 3 })
  })

  test('a key that was reset is blocked again when it is used up again', () => {
    const { check, local } = startTwoNodes((refusal) => refusal)
    expect(local.adjust('reset', request)).toMatchObject({ remaining: 5 })
    check(5)
    expect(local.check(request)).toMatchObject({ allowed: false, retryAfterMs: 600_000 })
    node.nowMs += 60_000
    expect(check()).toMatchObject({ allowed: false, retryAfterMs: 540_000 })
  })

  test('a fallback refuses the check', () => {
    const { check, remote } = startTwoNodes((refusal) => ({ ...refusal, decidedBy: 'replica' }))
    expect(remote.check(request)).toMatchObject({ allowed: false, retryAfterMs: 12_000 })
    node.nowMs += 12_000
    expect(check()).toMatchObject({ allowed: true })
  })
})

describe('whether a key is blocked', () => {
  const limit = {
    limit: 1,
    remaining: 0,
    retryAfterMs: 0,
    limitIndex: 0,
    overshootBound: 0,
    weight: 1,
  }
  const from = {
    type: 'answer',
    rule: '~block',
    owner: 'n1',
    node: 'n1',
    decidedBy: 'owner',
  } as const
  const standing = { ...limit, ...from, consistency: 'partitioned' } as const

  function checkedWith(block: Answer): unknown {
    const passed: Answer = {
      ...block,
      rule: 'login',
      allowed: true,
      remaining: 4,
      reason: 'under_limit',
    }
    const counting = { check: ({ rule }: CheckRequest) => (rule === '~block' ? block : passed) }
    const consequences = new Map([['login', { drains: false, block: '~block' }]])
    const checks = new CounterEvaluator({ ...counting, adjust: () => passed }, consequences)
    return checks.check({ rule: 'login', key: 'alice', cost: 1 })
  }

  test('does not follow from a share of its one token', () => {
    const block = { ...standing, allowed: true, reason: 'under_limit', resetMs: 0 } as const
    expect(checkedWith(block)).toMatchObject({ allowed: true })
  })

  test('is not known where nothing may be admitted', () => {
    const reason = 'partition_closed'
    const block = { ...standing, allowed: false, reason, resetMs: 1_000 } as const
    expect(checkedWith(block)).toMatchObject({ allowed: true })
  })

  test('is told by a token in use', () => {
    const block = { ...standing, allowed: true, reason: 'under_limit', resetMs: 7 } as const
    expect(checkedWith(block)).toMatchObject({ allowed: false, retryAfterMs: 7 })
  })
})

test('a rule that drains leaves nothing to a client that does not wait', () => {
  const check = start({ drain_on_deny: true })
  check(2)
  expect(check(4)).toMatchObject({ allowed: false, remaining: 0, retryAfterMs: 48_000 })
  expect(check(1)).toMatchObject({ allowed: false, remaining: 0 })
})

test.each(['1000/month', '1000/day', '1000/d'])('a refusal by 1/s does not drain %s', (rate) => {
  const check = start({ limits: [{ rate: '1/s' }, { rate }], drain_on_deny: true })
  check()
  expect(check()).toMatchObject({ allowed: false, retryAfterMs: 1_000 })
  node.nowMs += 1_000
  const { usage } = node.check({ rule: 'login', key: 'alice', usage: true }) as RuleAnswer
  expect(usage?.map(({ used }) => used)).toEqual([1, 2])
})

test.each([
  ['7/h', 5],
  ['5/h', 0],
])('a rule that drains empties %s only if that limit refuses, too', (rate, remaining) => {
  const limits = [{ rate }, { rate: '5/m', algorithm: 'fixed-window' }]
  const check = start({ limits, drain_on_deny: true })
  check(2)
  expect(check(4)).toMatchObject({ allowed: false, remaining: 0 })
  node.nowMs += 60_000
  expect(check(0)).toMatchObject({ remaining })
})

test('a rule that drains creates no debt, however many checks are refused at once', async () => {
  let left = 3
  /** Another node, which decides in the order in which it is asked. */
  const remote = (act: () => boolean) => Promise.resolve().then(() => answered(act()))
  const answered = (allowed: boolean): Answer => ({
    type: 'answer',
    allowed,
    rule: 'login',
    limit: 7,
    remaining: Math.max(0, left),
    retryAfterMs: 0,
    resetMs: 60_000,
    reason: allowed ? 'under_limit' : 'over_limit',
    decidedBy: 'owner',
    consistency: 'exact',
    overshootBound: 0,
    weight: 1,
    owner: 'n2',
    node: 'n1',
    limitIndex: 0,
  })
  const take = (cost: number, may: boolean) => {
    if (may) left -= cost
    return may
  }
  const checks = new CounterEvaluator(
    {
      check: ({ cost }) => remote(() => take(cost, cost <= left)),
      adjust: (action, { cost }) => remote(() => take(action === 'drain' ? left : cost, true)),
    },
    new Map([['login', { drains: true }]]),
  )
  const asked = Array.from({ length: 5 }, () =>
    checks.check({ rule: 'login', key: 'alice', cost: 4 }),
  )
  for (const answer of await Promise.all(asked)) expect(answer).toMatchObject({ allowed: false })
  await setImmediate()
  expect(left).toBe(0)
})

test('a refusal that arrives after its window has ended drains no other window', async () => {
  const check = start({ limits: [{ rate: '5/m', algorithm: 'fixed-window' }], drain_on_deny: true })
  check(2)
  node.remote.add('alice')
  const refused = check(4)
  node.nowMs += 60_000
  while (node.waiting > 0) {
    node.deliver()
    await setImmediate()
  }
  expect(await refused).toMatchObject({ allowed: false })
  node.remote.delete('alice')
  expect(check(5)).toMatchObject({ allowed: true })
})

test('a rule that does neither does neither', () => {
  const check = start({})
  check(2)
  expect(check(4)).toMatchObject({ allowed: false, remaining: 3 })
  expect(check(3)).toMatchObject({ allowed: true })
})

test('a rule in shadow mode also blocks the key of a held check', async () => {
  const rule = { name: 'a', mode: 'shadow', block: '1m', limits: [{ rate: '60/d' }] }
  const cluster = await MemoryCluster.start(1, { rules: [rule] })
  await cluster.check({ rule: 'a', key: 'k', cost: 55 })
  await cluster.check({ rule: 'a', key: 'k', cost: 10, wait: true, maxWaitMs: 10_000 })
  expect(await cluster.check({ rule: 'a', key: 'k' })).toMatchObject({ reason: 'shadow' })
})

describe.each([{ block: '1m' }, { drain_on_deny: true }])('permits with %j', (consequence) => {
  const limits = [{ algorithm: 'concurrency', count: 3, expires: '30s' }]
  const jobs = { rule: 'jobs', key: 'k', cost: 2 }
  const held = { wait: true, maxWaitMs: 1_000 }
  const unpunished = { reason: 'under_limit', remaining: 1 }

  async function startWithOnePermit(mode: string) {
    const rules = [
      { name: 'jobs', mode, limits, ...consequence },
      { name: 'daily', limits: [{ rate: '1/d' }] },
    ]
    const cluster = await MemoryCluster.start(1, { rules })
    await cluster.check(jobs)
    return cluster
  }

  test.each(['enforce', 'shadow'])('do not punish a held check in the mode %s', async (mode) => {
    const cluster = await startWithOnePermit(mode)
    const reason = mode === 'shadow' ? 'shadow' : 'over_limit'
    expect(await cluster.check({ ...jobs, ...held })).toMatchObject({ reason })
    expect(await cluster.check({ ...jobs, cost: 0 })).toMatchObject(unpunished)
  })

  test('do not punish a held check that cannot wait for another rule', async () => {
    const cluster = await startWithOnePermit('enforce')
    const daily = { rule: 'daily', key: 'k' }
    await cluster.check(daily)
    expect(await cluster.check({ all: [jobs, daily], ...held })).toMatchObject({ allowed: false })
    expect(await cluster.check({ ...jobs, cost: 0 })).toMatchObject(unpunished)
  })

  test('punish a check that is not held', async () => {
    const cluster = await startWithOnePermit('shadow')
    await cluster.check({ ...jobs, maxWaitMs: held.maxWaitMs })
    expect(await cluster.check({ ...jobs, cost: 0 })).toMatchObject({ remaining: 0 })
  })
})
