import { expect, test } from 'vitest'
import { ENTRY_TOMBSTONE_MS } from '../../../cluster/entries/resource-limits.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { historyStart, listChanges } from '../../../src/control/managed/views/limit-list.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { memoryLimits } from '../../support/limits/memory-limits.ts'

const BY_OPS = { author: 'ops' }

function world() {
  const node = new MemoryNode(parseRulesValue([{ name: 'api', limits: [{ rate: '5/m' }] }]))
  const limits = memoryLimits(node)
  return { node, limits, editor: new LimitEditor(limits) }
}

test('a node that was added later says since when its history is complete', async () => {
  const [first, added] = [world(), world()]
  for (const rate of ['1/m', '2/m', '3/m']) {
    await first.editor.set({ rule: 'api', key: 'acme', limits: [{ rate }] }, BY_OPS)
    first.node.nowMs += 1_000
  }
  const writes = [...first.node.replica.entries.versions.withReplaced('', '')]
  added.node.replica.entries.restore(writes, first.node.nowMs)
  const [, second, oldest] = listChanges(first.limits, 10)
  expect(historyStart(first.limits)).toBe(0)
  expect(listChanges(added.limits, 10)).toHaveLength(2)
  const startMs = historyStart(added.limits, second?.id)
  expect(startMs).toBe(Date.parse(oldest?.changed ?? '') + 1)
  expect(historyStart(added.limits)).toBe(startMs)
})

test('the history of all limits is collected once, and again after a new or a late write', async () => {
  const [first, second] = [world(), world()]
  const { store } = second.limits
  await first.editor.set({ rule: 'api', key: 'acme', limits: [{ rate: '1/m' }] }, BY_OPS)
  second.node.nowMs += 1_000
  expect(store.history()).toHaveLength(0)
  await second.editor.set({ rule: 'api', key: 'acme', limits: [{ rate: '2/m' }] }, BY_OPS)
  expect(store.history()).toHaveLength(1)
  expect(store.history()).toBe(store.history())
  const late = [...first.node.replica.entries.versions.all()]
  second.node.replica.entries.restore(late, second.node.nowMs)
  expect(store.history()).toHaveLength(2)
})

test('the history of all limits loses a removal when its tombstone expires', async () => {
  const { node, limits, editor } = world()
  await editor.set({ rule: 'api', key: 'acme', limits: [{ rate: '1/m' }] }, BY_OPS)
  const id = limits.store.history()[0]?.write.id as string
  await editor.remove(id, BY_OPS)
  expect(limits.store.history()).toHaveLength(2)
  const { entries } = node.replica
  // Each tick examines one part of the table.
  for (let part = 0; part < 4_096; part++) entries.tick(node.nowMs + 2 * ENTRY_TOMBSTONE_MS)
  expect(limits.store.history(id)).toHaveLength(1)
  expect(limits.store.history()).toHaveLength(1)
})
