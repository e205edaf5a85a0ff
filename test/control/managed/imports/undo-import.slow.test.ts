import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { importLimits } from '../../../../src/control/managed/imports/limit-import.ts'
import { undoImport } from '../../../../src/control/managed/imports/undo-import.ts'
import { LimitEditor } from '../../../../src/control/managed/limit-editor.ts'
import type { RuleAnswer } from '../../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../../support/in-process/memory-node.ts'
import { fileOf, lastOf, linesOf } from '../../../support/limits/limit-imports.ts'
import { memoryLimits } from '../../../support/limits/memory-limits.ts'

const BY_OPS = { author: 'ops' }
/** Other limits, of which several turns of the event loop read a part each. */
const OTHERS = Array.from({ length: 2_000 }, (_, index) => `other-${index}`)
const KEYS = ['ann', 'bob', 'cid', 'dan']

function fileWith(keys: readonly string[], rate: string) {
  return fileOf(...linesOf(keys.map((key) => ({ rule: 'api', key, limits: [{ rate }] }))))
}

test('limits that somebody changes while an import is undone keep the change', async () => {
  const node = new MemoryNode(parseRulesValue([{ name: 'api', limits: [{ rate: '5/m' }] }]))
  const limits = memoryLimits(node)
  const editor = new LimitEditor(limits)
  const limitOf = (key: string) => (node.check({ rule: 'api', key, cost: 0 }) as RuleAnswer).limit
  await lastOf(importLimits(limits, fileWith(OTHERS, '7/m'), BY_OPS))
  for (let turns = 0; turns < 10; turns++) {
    const file = fileWith([...KEYS, 'eve'], `${50 + turns}/m`)
    const { import: name = '' } = await lastOf(importLimits(limits, file, BY_OPS))
    const undone = lastOf(undoImport(limits, name, BY_OPS))
    for (let turn = 0; turn < turns; turn++) await nextTurn()
    const change = { rule: 'api', limits: [{ rate: `${100 + turns}/m` }] }
    await Promise.all(KEYS.map((key) => editor.set({ ...change, key }, BY_OPS)))
    await undone
    expect(KEYS.map(limitOf)).toEqual(KEYS.map(() => 100 + turns))
    expect(limitOf('eve')).toBe(5)
  }
  limits.stop()
})
