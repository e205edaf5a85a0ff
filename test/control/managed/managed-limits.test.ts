import { describe, expect, test } from 'vitest'
import type { Edited, RefusedEdit } from '../../../src/control/managed/limit-editor.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { listChanges } from '../../../src/control/managed/views/limit-list.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { memoryLimits } from '../../support/limits/memory-limits.ts'

const RULES = {
  tiers: { free: { limits: [{ rate: '10/m' }] }, pro: { limits: [{ rate: '100/m' }] } },
  rules: [
    { name: 'per-user', limits: [{ rate: '5/m' }] },
    { name: 'by-plan', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'per-host', key: '{host}', limits: [{ rate: '5/m' }] },
  ],
  overrides: [
    { rule: 'per-user', key: 'known', limits: [{ rate: '7/m' }] },
    { rule: 'per-user', key: 'team-*', limits: [{ rate: '8/m' }] },
  ],
}

function world(rules: object = RULES) {
  const node = new MemoryNode(parseRulesValue(rules))
  const limits = memoryLimits(node)
  const editor = new LimitEditor(limits)
  const set = (value: unknown) => editor.set(value, { author: 'ops' })
  const limitOf = (rule: string, key: string, plan?: string) => {
    const answer = node.check({ rule, key, cost: 0, descriptor: () => plan }) as RuleAnswer
    return answer.allowed ? answer.limit : 'blocked'
  }
  return { node, limits, editor, set, limitOf }
}

function idOf(result: Edited | RefusedEdit): string {
  if (result.type === 'refused') throw new Error(result.detail)
  return result.limit?.id ?? ''
}

describe('limits that are set at run time apply', () => {
  test('to one key until they are removed', async () => {
    const { editor, set, limitOf } = world()
    const acme = idOf(await set({ rule: 'per-user', key: 'acme', limits: [{ rate: '50/m' }] }))
    const known = idOf(await set({ rule: 'per-user', key: 'known', limits: [{ rate: '60/m' }] }))
    expect(['acme', 'known', 'other'].map((key) => limitOf('per-user', key))).toEqual([50, 60, 5])
    await editor.remove(acme, { author: 'ops' })
    await editor.remove(known, { author: 'ops' })
    expect(['acme', 'known', 'other'].map((key) => limitOf('per-user', key))).toEqual([5, 7, 5])
  })

  test('as soon as they are stored', async () => {
    const { limits, set, limitOf } = world()
    const seen: unknown[] = []
    limits.store.subscribe(() => seen.push(limitOf('per-user', 'acme')))
    await set({ rule: 'per-user', key: 'acme', limits: [{ rate: '50/m' }] })
    await set({ rule: 'per-user', key: 'acme', limits: [{ rate: '60/m' }] })
    expect(seen).toEqual([50, 60])
  })

  test('can block a key for some time', async () => {
    const { node, set, limitOf } = world()
    const expires = new Date(node.nowMs + 60_000).toISOString()
    await set({ rule: 'per-user', key: 'known', limits: [{ rate: '0/s' }], expires })
    expect(limitOf('per-user', 'known')).toBe('blocked')
    node.nowMs += 60_000
    expect(limitOf('per-user', 'known')).toBe(7)
  })

  test('to patterns and networks', async () => {
    const { set, limitOf } = world()
    await set({ rule: 'per-user', key: 'team-*', limits: [{ rate: '80/m' }] })
    await set({ rule: 'per-user', key: '10.0.0.0/8', limits: [{ rate: '81/m' }] })
    expect(limitOf('per-user', 'team-a')).toBe(80)
    expect(limitOf('per-user', '10.1.2.3')).toBe(81)
  })

  test('to a rule, a tier and a new rule, and to the keys of the new rule', async () => {
    const { set, limitOf } = world()
    await set({ rule: 'per-user', limits: [{ rate: '50/m' }] })
    await set({ tier: 'pro', limits: [{ rate: '200/m' }] })
    await set({ name: 'new', key: '{host}', limits: [{ rate: '9/m' }] })
    await set({ rule: 'new', key: 'Shop.Example', limits: [{ rate: '90/m' }] })
    expect(limitOf('per-user', 'acme')).toBe(50)
    expect(limitOf('per-user', 'known')).toBe(7)
    expect(limitOf('by-plan', 'acme', 'pro')).toBe(200)
    expect(limitOf('new', 'acme')).toBe(9)
    expect(limitOf('new', 'shop.example')).toBe(90)
    await set({ rule: 'new', limits: [{ rate: '11/m' }] })
    expect(limitOf('new', 'acme')).toBe(11)
  })
})

describe('limits that are set at run time', () => {
  test('are the same for all notations of a key', async () => {
    const { set, limitOf } = world()
    const first = idOf(
      await set({ rule: 'per-host', key: 'Shop.Example', limits: [{ rate: '1/m' }] }),
    )
    const second = idOf(
      await set({ rule: 'per-host', key: 'shop.example', limits: [{ rate: '2/m' }] }),
    )
    expect(second).toBe(first)
    expect(limitOf('per-host', 'shop.example')).toBe(2)
    await set({ rule: 'per-user', key: 'Zoe\u0308', limits: [{ rate: '3/m' }] })
    expect(['Zo\u00eb', 'Zoe\u0308'].map((key) => limitOf('per-user', key))).toEqual([3, 3])
  })

  test('stay when the rules file changes, and have no effect without their rule', async () => {
    const { limits, editor, set, limitOf } = world()
    const key = idOf(await set({ rule: 'per-user', key: 'acme', limits: [{ rate: '50/m' }] }))
    const rule = idOf(await set({ rule: 'per-user', limits: [{ rate: '40/m' }] }))
    const other = parseRulesValue([{ name: 'other', limits: [{ rate: '1/m' }] }])
    await limits.changeFile(other)
    expect(editor.get(key)?.problem).toBe('rule "per-user" is not defined')
    expect(editor.get(rule)?.problem).toMatch('rule "per-user" is not defined')
    expect(limits.problems).toEqual([
      'keys of rule per-user: the rule is not defined',
      'rule per-user: rule "per-user" is not defined (known: other)',
    ])
    await limits.changeFile(parseRulesValue(RULES))
    expect(limits.problems).toEqual([])
    expect(editor.get(key)?.problem).toBeUndefined()
    expect([limitOf('per-user', 'acme'), limitOf('per-user', 'b')]).toEqual([50, 40])
  })

  test('have no effect if they do not fit together with the file, and the others have one', async () => {
    const { limits, editor, set, limitOf } = world()
    for (let rate = 1; rate < 9; rate++) {
      await set({ name: `r${rate}`, limits: [{ rate: `${rate}/m` }] })
    }
    const tier = idOf(await set({ tier: 'pro', limits: [{ rate: '20/m' }] }))
    const [perUser, byPlan, ...others] = RULES.rules
    const rules = [perUser, { ...byPlan, cost: 30 }, ...others]
    const tiers = { free: { limits: [{ rate: '50/m' }] }, pro: { limits: [{ rate: '100/m' }] } }
    await limits.changeFile(parseRulesValue({ ...RULES, tiers, rules }))
    expect(editor.get(tier)?.problem).toMatch('cost of 30 is above the burst of 20')
    expect(limitOf('by-plan', 'a', 'pro')).toBe(100)
    expect([1, 5, 8].map((rate) => limitOf(`r${rate}`, 'a'))).toEqual([1, 5, 8])
  })

  test('have no effect for a tier if no rule selects tiers', async () => {
    const { editor, set } = world({ rules: [{ name: 'per-user', limits: [{ rate: '5/m' }] }] })
    const tier = idOf(await set({ tier: 'free', limits: [{ rate: '20/m' }] }))
    expect(editor.get(tier)?.problem).toMatch('no rule selects tiers')
  })
})

describe('a change of limits', () => {
  test('can be undone, and undone again', async () => {
    const { editor, set, limitOf } = world()
    const id = idOf(await set({ rule: 'per-user', key: 'acme', limits: [{ rate: '50/m' }] }))
    await set({ rule: 'per-user', key: 'acme', limits: [{ rate: '60/m' }] })
    const undo = async () => {
      const result = await editor.undo(id, { author: 'ops' })
      return result.type === 'edited' ? limitOf('per-user', 'acme') : result.code
    }
    expect([await undo(), await undo()]).toEqual([50, 60])
    await editor.remove(id, { author: 'ops' })
    expect([limitOf('per-user', 'acme'), await undo()]).toEqual([5, 60])
  })

  test('keeps whole characters of a long reason when it is undone', async () => {
    const { limits, editor, set } = world()
    const acme = { rule: 'per-user', key: 'acme', limits: [{ rate: '50/m' }] }
    const id = idOf(await set({ ...acme, reason: `x${'\u{1f680}'.repeat(511)}` }))
    await editor.undo(id, { author: 'ops' })
    const [{ reason } = { reason: '' }] = listChanges(limits, 1)
    expect(reason).toMatch(/^undoes the change by ops: x\u{1f680}{498}$/u)
  })

  test('is not undone if somebody changes them at the same time', async () => {
    const { editor, set, limitOf } = world()
    const id = idOf(await set({ rule: 'per-user', key: 'acme', limits: [{ rate: '50/m' }] }))
    const change = set({ rule: 'per-user', key: 'acme', limits: [{ rate: '60/m' }] })
    expect(await editor.undo(id, { author: 'ops' })).toMatchObject({ code: 'limit_changed' })
    await change
    expect(limitOf('per-user', 'acme')).toBe(60)
  })

  test('stays in force if the node cannot use a new rules file, which is then refused', async () => {
    const { limits, set, limitOf } = world()
    await set({ rule: 'per-user', key: 'acme', limits: [{ rate: '50/m' }] })
    const { file } = limits
    limits.start(() => {
      throw new Error('a defect')
    })
    const other = parseRulesValue([{ name: 'per-user', limits: [{ rate: '1/m' }] }])
    await expect(limits.changeFile(other)).rejects.toThrow('a defect')
    expect(limits.file).toBe(file)
    expect([limitOf('per-user', 'acme'), limitOf('per-user', 'b')]).toEqual([50, 5])
  })
})

describe('an invalid change', () => {
  test.each([
    [5, 'a limit must be a mapping with rule, key and limits, not 5'],
    [
      { rule: 'per-usr', key: 'a', limits: 'unlimited' },
      'rule "per-usr" is not defined (did you mean "per-user"?)',
    ],
    [
      { rule: 'per-usr', limits: 'unlimited' },
      'rule "per-usr" is not defined (did you mean "per-user"?)',
    ],
    [
      { rule: 'per-user', kye: 'a', limits: 'unlimited' },
      'unknown property "kye" (did you mean "key"?)',
    ],
    [{ rule: 'per-user', limits: [{ rate: 'fast' }] }, /^rate "fast" .*/],
    [{ tier: 'gold', limits: [], reason: 5 }, /^reason must be text .*; limits must be .*/],
    [
      { rule: 'per-user', key: 'a', limits: [{ rate: '1/s', burst: 0.5 }], expires: 'soon' },
      /burst must be .*; .*expires "soon" is not a time/,
    ],
    [
      { rule: 'per-user', key: 'ü'.repeat(129), limits: 'unlimited' },
      'the key has 258 bytes, and those of checks have at most 256: write it as the checks do',
    ],
    [{ limits: 'unlimited' }, /missing property "rule".*; missing property "key"/],
  ])('is refused with all errors of %j', async (value, detail) => {
    const result = await world().set(value)
    expect(result).toMatchObject({ type: 'refused', code: 'invalid_limits' })
    expect((result as RefusedEdit).detail).toMatch(detail)
  })
})
