import { expect, test } from 'vitest'
import type { CheckObserver } from '../../../src/rules/evaluation/check-observer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'

test('the observer sees checks and reservations of blocked and exempt keys', async () => {
  const book = parseRulesValue({
    version: 1,
    rules: [{ name: 'login', limits: [{ rate: '5/m' }] }],
    overrides: [
      { rule: 'login', key: 'mallory', limits: [{ rate: '0/s' }] },
      { rule: 'login', key: 'probe', limits: 'unlimited' },
    ],
  })
  const seen: unknown[] = []
  const observer: CheckObserver = {
    observe: ({ reason }, { key }, cost) => seen.push([key, cost, reason]),
  }
  const node = new MemoryNode(book, { observer })
  for (const key of ['mallory', 'probe']) {
    await node.check({ rule: 'login', key })
    await node.reserve({ rule: 'login', key, cost: 2 }, 1_000)
  }
  expect(seen).toEqual([
    ['mallory', undefined, 'blocked'],
    ['mallory', 2, 'blocked'],
    ['probe', undefined, 'override'],
    ['probe', 2, 'override'],
  ])
})

test('a defect reaches only the caller of the check, and does not end the process', async () => {
  const book = parseRulesValue([{ name: 'login', limits: [{ rate: '5/m' }] }])
  const node = new MemoryNode(book, { observer: { observe: () => undefined } })
  node.driver.check = () => Promise.reject(new Error('a defect'))
  // Vitest reports a rejection that nobody handles as an error of the run.
  await expect(node.check({ rule: 'login', key: 'ann' })).rejects.toThrow('a defect')
})
