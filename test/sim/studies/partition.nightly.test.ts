import { expect, test } from 'vitest'
import { partitionStudy } from '../../../sim/studies/partition/partition-study.ts'
import { columnOf, runStudy } from './study-samples.ts'

test.each([
  ['share', 60, 70, '2/3 of the limit'],
  ['closed', 90, 100, 'the whole limit'],
  ['open', 0, 5, 'the whole limit'],
  ['fair', 0, 5, 'the whole limit'],
] as const)('a split of three nodes under %s costs what the policy says', (...expected) => {
  const [onPartition, refusedMin, refusedMax, ownerSide] = expected
  const report = runStudy(partitionStudy, { seed: 1, nodes: 3, onPartition })
  const bounds = columnOf(report, 'Bounds and measured overshoot', 'bound')
  expect(bounds).toHaveLength(2)
  for (const [row, bound] of bounds.entries()) {
    const overshoot = columnOf(report, 'Bounds and measured overshoot', 'overshoot')[row]
    expect(overshoot).toBeLessThanOrEqual(Number(bound))
  }
  const sparesHonest = onPartition === 'open' || onPartition === 'fair'
  for (const lost of columnOf(report, 'Bounds and measured overshoot', 'honest refused')) {
    if (sparesHonest) expect(lost).toBe(0)
    else expect(lost).toBeGreaterThan(1_000)
  }
  const [refused] = columnOf(report, 'Wrong refusals, % of checks', 'all on the other side')
  expect(refused).toBeGreaterThanOrEqual(refusedMin)
  expect(refused).toBeLessThanOrEqual(refusedMax)
  expect(columnOf(report, 'What each side may admit', 'may admit')[0]).toBe(ownerSide)
})
