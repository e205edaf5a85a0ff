import { expect, test } from 'vitest'
import { rowOf } from '../../../../src/cli/commands/limits/limit-text.ts'

const CHANGE = { id: 'id', reason: '', author: '', changed: 'today', version: '1' }

test('a removal does not seem to be about all keys if the history lacks what it removed', () => {
  expect(rowOf(CHANGE).slice(0, 2)).toEqual(['(unknown)', '(unknown)'])
  expect(rowOf({ ...CHANGE, rule: 'api' }).slice(0, 2)).toEqual(['api', '*'])
})

test('a complete rule is not taken for a key or a tier', () => {
  const rule = {
    ...CHANGE,
    name: 'api',
    key: '{host}',
    tier: '{header.plan}',
    tier_default: 'free',
  }
  const limits = 'of tier {header.plan}, otherwise free'
  expect(rowOf(rule).slice(0, 3)).toEqual(['api', '*', limits])
  expect(rowOf({ ...rule, removed: true } as typeof rule).slice(0, 3)).toEqual(['api', '*', '-'])
})
