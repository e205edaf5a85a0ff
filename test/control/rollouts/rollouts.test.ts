import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import type { RefusedRollout } from '../../../src/control/rollouts/rollout-editor.ts'
import { RolloutEditor } from '../../../src/control/rollouts/rollout-editor.ts'
import type { RolloutView } from '../../../src/control/rollouts/rollout-view.ts'
import { REVIEW_MS } from '../../../src/control/rollouts/trial/trial-reviewer.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { memoryLimits, memoryRollouts } from '../../support/limits/memory-limits.ts'

const RULES = {
  tiers: { free: { limits: [{ rate: '50/m' }] }, pro: { limits: [{ rate: '90/m' }] } },
  rules: [
    { name: 'per-user', limits: [{ rate: '50/m' }] },
    { name: 'by-plan', tier: '{descriptor.plan}', tier_default: 'free' },
  ],
  overrides: [{ rule: 'per-user', key: 'vip-*', limits: [{ rate: '70/m' }] }],
}
const KEYS = Array.from({ length: 1_000 }, (_, index) => `user-${index}`)
const OPS = { author: 'ops' }

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
})
afterEach(() => {
  vi.useRealTimers()
})

function world(rules: object = RULES) {
  const node = new MemoryNode(parseRulesValue(rules))
  node.replica.tick(node.nowMs)
  const limits = memoryLimits(node)
  const rollouts = memoryRollouts(node, limits)
  const editor = new RolloutEditor(limits, rollouts)
  const start = async (value: object): Promise<RolloutView> => {
    const result = await editor.start({ observe: '1m', ...value }, OPS)
    if (result.type === 'edited' && result.rollout !== undefined) return result.rollout
    throw new Error(JSON.stringify(result))
  }
  const limitOf = (rule: string, key: string, plan?: string) =>
    (node.check({ rule, key, cost: 0, descriptor: () => plan }) as RuleAnswer).limit
  /** The limits of all keys, and how many keys have each. */
  const spread = (rule = 'per-user', plan?: string) => {
    const counts: Record<number, number> = {}
    for (const key of KEYS) {
      const limit = limitOf(rule, key, plan)
      counts[limit] = (counts[limit] ?? 0) + 1
    }
    return counts
  }
  const pass = async (ms: number) => {
    node.nowMs += ms
    // The node votes in one review, and ends the rollout in the next one.
    for (let review = 0; review < 2; review++) {
      vi.advanceTimersByTime(REVIEW_MS)
      await new Promise(setImmediate)
    }
    await limits.settled()
  }
  return { node, limits, rollouts, editor, start, limitOf, spread, pass }
}

describe('new limits of a rule', () => {
  test('first apply to a tenth of the keys, and to all after the observation', async () => {
    const { start, spread, pass, editor } = world()
    const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
    const first = spread()
    // The keys are selected at random: 100, with a standard deviation of 9.5.
    expect(first[80]).toBeGreaterThan(45)
    expect(first[80]).toBeLessThan(165)
    expect(editor.get(id)).toMatchObject({ state: 'running', canaries: { checks: first[80] } })
    await pass(59_000)
    expect(spread()).toEqual(first)
    await pass(2_000)
    expect(editor.get(id)).toMatchObject({ state: 'promoted', why: 'no problem after 1m' })
    expect(spread()).toEqual({ 80: 1_000 })
  })

  test('are reverted if they refuse too many checks', async () => {
    const { node, start, spread, pass, editor } = world()
    const { id } = await start({ rule: 'per-user', limits: [{ rate: '5/m' }] })
    for (let round = 0; round < 10; round++)
      for (const key of KEYS) void node.check({ rule: 'per-user', key, cost: 1 })
    await pass(1_000)
    const { state, why, canaries, others } = editor.get(id) as RolloutView
    expect([state, why]).toEqual([
      'reverted',
      '50.0 % of the checks with the new limits were refused, and 0.0 % of the others',
    ])
    expect(canaries.checks + others.checks).toBe(10_000)
    expect(spread()).toEqual({ 50: 1_000 })
  })

  test('stay if only a single client is refused, however often it asks', async () => {
    const { node, start, limitOf, pass, editor } = world()
    const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
    const greedy = KEYS.find((key) => limitOf('per-user', key) === 80) as string
    for (const key of KEYS) void node.check({ rule: 'per-user', key, cost: 1 })
    for (let check = 0; check < 1_000; check++) {
      void node.check({ rule: 'per-user', key: greedy, cost: 1 })
    }
    await pass(1_000)
    expect(editor.get(id)).toMatchObject({ state: 'running', canaries: { refused: 19 } })
    await pass(60_000)
    expect(editor.get(id)).toMatchObject({ state: 'promoted' })
  })

  test('leave the tokens of all keys in use', async () => {
    const { node, start, spread, editor } = world()
    const take = (cost: number) => {
      return KEYS.slice(0, 100).map((key) => {
        const { limit, remaining } = node.check({ rule: 'per-user', key, cost }) as RuleAnswer
        return limit - remaining
      })
    }
    expect(new Set(take(40))).toEqual(new Set([40]))
    const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
    expect(new Set(take(5))).toEqual(new Set([45]))
    await editor.promote(id, OPS)
    expect(new Set(take(5))).toEqual(new Set([50]))
    expect(spread()).toEqual({ 80: 1_000 })
  })

  test('do not apply to keys with limits of their own', async () => {
    const { start, limitOf, editor } = world()
    const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
    for (const key of KEYS) expect(limitOf('per-user', `vip-${key}`)).toBe(70)
    expect(editor.get(id)).toMatchObject({ canaries: { checks: 0 }, others: { checks: 0 } })
  })
})

test('new limits of a rule that was defined at run time keep its other properties', async () => {
  const { limits, start, spread, pass } = world()
  const rule = { name: 'new', cost: 2, limits: [{ rate: '50/m' }] }
  await new LimitEditor(limits).set(rule, OPS)
  await start({ rule: 'new', limits: [{ rate: '80/m' }] })
  expect(Object.keys(spread('new'))).toEqual(['50', '80'])
  await pass(61_000)
  expect(spread('new')).toEqual({ 80: 1_000 })
  expect([...limits.changes.values()]).toEqual([{ ...rule, limits: [{ rate: '80/m' }] }])
})

test('new limits of a tier only apply to some keys of this tier', async () => {
  const { start, spread } = world()
  await start({ tier: 'pro', limits: [{ rate: '95/m' }] })
  expect(spread('by-plan', 'free')).toEqual({ 50: 1_000 })
  expect(Object.keys(spread('by-plan', 'pro'))).toEqual(['90', '95'])
})

test('another rollout selects other keys', async () => {
  const { start, limitOf, editor } = world()
  const select = async () => {
    const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
    const selected = KEYS.filter((key) => limitOf('per-user', key) === 80)
    await editor.abort(id, OPS)
    return selected
  }
  const [first, second] = [await select(), await select()]
  expect(second).not.toEqual(first)
})

describe('an operator', () => {
  test('can promote limits at once', async () => {
    const { start, spread, editor } = world()
    const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
    await editor.promote(id, { ...OPS, reason: 'looks good' })
    expect(editor.get(id)).toMatchObject({ state: 'promoted', why: 'by ops: looks good' })
    expect(spread()).toEqual({ 80: 1_000 })
    expect(await editor.abort(id, OPS)).toMatchObject({ code: 'rollout_ended' })
  })

  test('can abort a rollout, but not start a second one', async () => {
    const { start, spread, editor } = world()
    const change = { rule: 'per-user', limits: [{ rate: '80/m' }] }
    const { id } = await start(change)
    expect(await editor.start(change, OPS)).toMatchObject({ code: 'rollout_running' })
    await editor.abort(id, OPS)
    expect(spread()).toEqual({ 50: 1_000 })
    expect(await editor.start(change, OPS)).toMatchObject({ type: 'edited' })
  })

  test('ends a rollout by changing the limits of all keys', async () => {
    const { start, spread, pass, limits, editor } = world()
    const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
    const value = JSON.stringify({ rule: 'per-user', limits: [{ rate: '60/m' }] })
    const target = limits.idOf({ kind: 'rule', name: 'per-user' })
    await limits.store.write([{ id: target, value }], { author: 'ana', reason: '' })
    await pass(1_000)
    expect(editor.get(id)).toMatchObject({ state: 'aborted' })
    expect(spread()).toEqual({ 60: 1_000 })
  })
})

test('an operator cannot promote limits if others were set for all keys', async () => {
  const { start, spread, limits, editor } = world()
  const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
  await new LimitEditor(limits).set({ rule: 'per-user', limits: [{ rate: '60/m' }] }, OPS)
  expect(await editor.promote(id, OPS)).toMatchObject({
    code: 'rollout_ended',
    detail:
      'this rollout has ended already: it was aborted (these limits were changed for all keys meanwhile)',
  })
  expect(editor.get(id)).toMatchObject({ state: 'aborted' })
  expect(spread()).toEqual({ 60: 1_000 })
})

describe('a rollout is refused', () => {
  test.each([
    [
      { rule: 'per-user', key: 'acme', limits: 'unlimited' },
      /^only the limits of a rule or tier can be rolled out/,
    ],
    [{ name: 'new', limits: [{ rate: '1/s' }] }, /^only the limits of a rule or tier/],
    [
      { rule: 'per-usr', limits: 'unlimited', observe: '1 week' },
      'observe must be a time from 1s to 30d, such as "30m", not "1 week"; rule "per-usr" is not defined (did you mean "per-user"?)',
    ],
    [5, 'a limit must be a mapping with rule, key and limits, not 5'],
  ])('for %j', async (value, detail) => {
    const result = (await world().editor.start(value, OPS)) as RefusedRollout
    expect(result).toMatchObject({ type: 'refused', code: 'invalid_limits' })
    expect(result.detail).toMatch(detail)
  })
})

test('a rollout stays ended if the limits that have ended it are removed at once', async () => {
  const { node, start, spread, pass, limits, editor } = world()
  const { id } = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
  node.nowMs += 10
  const limitEditor = new LimitEditor(limits)
  await limitEditor.set({ rule: 'per-user', limits: [{ rate: '60/m' }] }, OPS)
  expect(spread()).toEqual({ 60: 1_000 })
  await limitEditor.remove(limits.idOf({ kind: 'rule', name: 'per-user' }), OPS)
  await pass(1_000)
  expect(editor.get(id)).toMatchObject({ state: 'aborted' })
  expect(spread()).toEqual({ 50: 1_000 })
  const next = await start({ rule: 'per-user', limits: [{ rate: '80/m' }] })
  await pass(1_000)
  expect(editor.get(next.id)).toMatchObject({ state: 'running' })
})

test('a rollout and other changes warn about a refused pair, as a file does', async () => {
  const divided = { name: 'divided', limits: [{ rate: '50/m' }], regions: 'lease' }
  const { limits, editor } = world({ rules: [divided] })
  const warned = { warnings: [expect.stringMatching(/^regions: lease has no effect/)] }
  const small = { rule: 'divided', limits: [{ rate: '8/h' }] }
  const set = (entry: object) => new LimitEditor(limits).set(entry, OPS)
  expect(await editor.start(small, OPS)).toMatchObject(warned)
  expect(await set({ ...small, key: 'a' })).toMatchObject(warned)
  expect(await set({ ...divided, name: 'other', block: '1m' })).toMatchObject(warned)
  expect(await set({ ...small, key: 'a', limits: divided.limits })).not.toHaveProperty('warnings')
})

test('a rollout of a tier needs names that fit into a message', async () => {
  const rule = {
    name: 'a'.repeat(48),
    tier: '{descriptor.plan}',
    tier_default: 'free',
    tiers_count: 'apart',
  }
  const { editor } = world({ tiers: RULES.tiers, rules: [rule] })
  expect(await editor.start({ tier: 'pro', limits: [{ rate: '9/m' }] }, OPS)).toMatchObject({
    errors: [{ code: 'rule_name_too_long' }],
  })
})
