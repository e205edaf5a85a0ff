import { expect, test } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { memoryLimits } from '../../support/limits/memory-limits.ts'

const BY_OPS = { author: 'ops', reason: '' }

test.for([
  [{ path: '/users/:id' }, 'never_matches'],
  [{ host: '.example.com' }, 'never_matches'],
  [{ path: '/find?q' }, 'path_not_normal'],
] as const)(
  'a rule with %j is refused as new input, and applies if stored',
  async ([match, code]) => {
    const node = new MemoryNode(parseRulesValue([{ name: 'api', limits: [{ rate: '5/m' }] }]))
    const limits = memoryLimits(node)
    const editor = new LimitEditor(limits)
    const rule = { name: 'users', key: '{ip}', match, limits: [{ rate: '30/m' }] }
    const errors = [{ code, path: ['match', ...Object.keys(match)] }]
    expect(await editor.set(rule, BY_OPS)).toMatchObject({ code: 'invalid_limits', errors })

    const id = limits.idOf({ kind: 'rule', name: 'users' })
    await limits.store.write([{ id, value: JSON.stringify(rule) }], BY_OPS)
    await limits.settled()
    // Checks that name the rule do not depend on its conditions.
    const limit = () => (node.check({ rule: 'users', key: 'ann', cost: 0 }) as RuleAnswer).limit
    expect([limit(), limits.problems]).toEqual([30, []])
    await editor.set({ rule: 'users', limits: [{ rate: '40/m' }] }, BY_OPS)
    expect(limit()).toBe(40)
  },
)
