import { expect, test } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { memoryLimits } from '../../support/limits/memory-limits.ts'

// Rules that release 0.8.0 has stored. `test/e2e/upgrade/` has the same with its real files.

const BY_OPS = { author: 'ops' }
const RULE = { name: 'uploads', limits: [{ rate: '30/m' }], cost: 2 }

test.for([
  [{ decided_by: 'local' }, RULE],
  [{ decided_by: 'owner' }, RULE],
  [{ partition_weights: 'demand' }, RULE],
  [{ partition_weights: 'nodes', decided_by: 'owner' }, RULE],
  [{ on_partition: 'majority' }, { ...RULE, on_partition: 'share' }],
])('a stored rule with %j applies, and can be changed and restored', async ([settings, loaded]) => {
  const node = new MemoryNode(parseRulesValue([{ name: 'api', limits: [{ rate: '5/m' }] }]))
  const limits = memoryLimits(node)
  const editor = new LimitEditor(limits)
  const limit = () => (node.check({ rule: 'uploads', key: 'ann', cost: 0 }) as RuleAnswer).limit
  const id = limits.idOf({ kind: 'rule', name: 'uploads' })
  const value = JSON.stringify({ ...RULE, ...settings })
  await limits.store.write([{ id, value }], { ...BY_OPS, reason: '' })
  await limits.settled()
  expect([limit(), limits.problems]).toEqual([30, []])
  expect([...limits.changes.values()]).toEqual([loaded])
  expect(limits.store.get(id)?.value).toBe(value)

  await editor.set({ rule: 'uploads', limits: [{ rate: '40/m' }] }, BY_OPS)
  expect(limit()).toBe(40)
  expect(await editor.undo(id, BY_OPS)).toMatchObject({ type: 'edited' })
  expect(limit()).toBe(30)
  expect(limits.store.get(id)?.value).toBe(JSON.stringify(loaded))
})
