import { describe, expect, test } from 'vitest'
import { type CheckAnswer, remainingText } from '../../../src/cli/print-answer.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

// `on_partition: fair` with rules that punish a refusal. The ledger has only three nodes, which all have
// the counts of each key.

const KEYS = Array.from({ length: 12 }, (_, at) => `key-${at}`)

describe.each([3, 10])('one of %i nodes is cut off', (nodes) => {
  async function start(rate: string, settings: object) {
    const rules = [{ name: 'api', on_partition: 'fair', limits: [{ rate }], ...settings }]
    const cluster = await MemoryCluster.start(nodes, { version: 1, rules })
    await cluster.pause(30_000)
    async function reasons(cost: number) {
      const found = new Set<string>()
      for (const key of KEYS)
        found.add(((await cluster.check({ rule: 'api', key, cost }, 0)) as RuleAnswer).reason)
      return [...found]
    }
    async function expectAcrossSplit(cost: number, expected: readonly string[]) {
      for (const isCut of [false, true, true, true, false, false]) {
        cluster.setCut(0, isCut)
        expect(await reasons(cost)).toEqual(expected)
        await cluster.pause(4_000)
      }
    }
    return { reasons, expectAcrossSplit }
  }

  test.each([{ block: '1h' }, { drain_on_deny: true }, { mode: 'shadow', block: '1h' }])(
    'a key within its limit is not punished by %j',
    async (settings) => {
      const { expectAcrossSplit } = await start('60/d', settings)
      await expectAcrossSplit(10, ['under_limit'])
    },
  )

  test.each([
    ['10/2s', { block: '1h' }],
    ['10/d', { drain_on_deny: true }],
  ])('a key that has exceeded %s stays refused by %j', async (rate, settings) => {
    const { reasons, expectAcrossSplit } = await start(rate, settings)
    await reasons(5)
    await reasons(10)
    await expectAcrossSplit(1, ['over_limit'])
  })
})

test('operators see the share of a key that has run into its limit', async () => {
  const rules = [{ name: 'api', on_partition: 'fair', limits: [{ rate: '100/month' }] }]
  const cluster = await MemoryCluster.start(2, { version: 1, rules })
  cluster.setCut(0, true)
  await cluster.pause(5_000)
  const textAfter = async (cost: number) =>
    remainingText(
      (await cluster.check({ rule: 'api', key: 'ann', cost, usage: true })) as CheckAnswer,
    )
  expect(await textAfter(40)).toBe('60 of 100 left')
  await textAfter(70)
  expect(await textAfter(10)).toBe('50 of 100 left; this side of a split may admit 20')
  const partition = { policy: 'fair', weight: 0.5 }
  expect(cluster.node().status.inspect('api', 'ann')).toMatchObject({ partition })
})
