import { expect, test, vi } from 'vitest'
import { PracticeCluster } from '../../../../src/cli/server/warm-up/practice-cluster.ts'
import { warmUp } from '../../../../src/cli/server/warm-up/warm-up.ts'
import type { RuleAnswer } from '../../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../../src/rules/loading/load.ts'

test('a warm-up causes no errors', async () => {
  const onInternalError = vi.fn()
  await warmUp(onInternalError)
  expect(onInternalError).not.toHaveBeenCalled()
})

/** The nodes that own the keys which the first node is asked for. */
async function findOwners(): Promise<string[]> {
  const book = parseRulesValue([{ name: 'api', limits: [{ rate: '100/s' }] }])
  const cluster = await PracticeCluster.start(book)
  const { checks } = cluster.first
  const keys = Array.from({ length: 50 }, (_, number) => `${number}`)
  const answers = await Promise.all(keys.map((key) => checks.check({ rule: 'api', key })))
  cluster.stop()
  return [...new Set(answers.map((answer) => (answer as RuleAnswer).owner))].sort()
}

test('the nodes of a warm-up forward checks to each other', async () => {
  // On a busy machine, they may not find each other within the time for a warm-up.
  await expect.poll(findOwners).toEqual(['a', 'b'])
})
