import { expect, test } from 'vitest'
import { QUERY_BODY_BYTES_MAX } from '../../../../cluster/wire/resource-limits.ts'
import { WINDOW_MS, WINDOWS } from '../../../../src/insight/keys/top/recent-counts.ts'
import { TopKeys } from '../../../../src/insight/keys/top/top-keys.ts'
import type { RuleAnswer } from '../../../../src/rules/evaluation/rule-answer.ts'
import { seededFractions } from '../../../support/seeded-fractions.ts'

const refusal = (rule: string) => ({ rule, allowed: false, reason: 'over_limit' }) as RuleAnswer

/** Lets time pass in the steps of the node, for as many rules as `topKeys` has. */
function pass(topKeys: TopKeys, fromMs: number, toMs: number): void {
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += 1_000) topKeys.tick(nowMs)
}

test('refusals are forgotten after five minutes', () => {
  const topKeys = new TopKeys(seededFractions())
  topKeys.add('old', 1, refusal('login'))
  pass(topKeys, 0, 2 * WINDOW_MS)
  topKeys.add('old', 1, refusal('login'))
  topKeys.add('new', 1, refusal('login'))
  const counts = () =>
    topKeys.report({ order: 'refused', length: 100 }).map(({ total, keys }) => {
      return [total, ...keys.map(({ key, count }) => `${key} ${count}`)]
    })
  expect(counts()).toEqual([[3, 'old 2', 'new 1']])
  pass(topKeys, 2 * WINDOW_MS, (WINDOWS + 1) * WINDOW_MS)
  expect(counts()).toEqual([[2, 'new 1', 'old 1']])
  pass(topKeys, (WINDOWS + 1) * WINDOW_MS, (WINDOWS + 3) * WINDOW_MS)
  expect(counts()).toEqual([])
})

test('a report fits into a message, also with many rules and the longest keys', () => {
  const topKeys = new TopKeys(seededFractions())
  for (let rule = 0; rule < 200; rule++) {
    for (let key = 0; key < 20; key++) {
      topKeys.add(`${key}`.padEnd(256, '\u0001'), 1, refusal(`rule-${rule}`))
    }
  }
  const report = topKeys.report({ order: 'refused', length: 100 })
  expect(Buffer.byteLength(JSON.stringify(report))).toBeLessThanOrEqual(QUERY_BODY_BYTES_MAX)
  expect(report).toHaveLength(200)
  expect(topKeys.report({ order: 'refused', rule: 'rule-7', length: 100 })).toMatchObject([
    { rule: 'rule-7', total: 20, keys: { length: 20 } },
  ])
})
