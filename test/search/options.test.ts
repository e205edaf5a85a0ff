import { expect, test } from 'vitest'
import { planOf } from './options.ts'
import { drawsLargeCluster } from './oracle.ts'

test('each seed is played by one core', () => {
  expect(planOf(['--seed', '100', '--seeds', '5', '--cores', '2'])).toMatchObject({
    jobs: [
      { firstSeed: 100, seeds: 2 },
      { firstSeed: 102, seeds: 3 },
    ],
  })
})

test.each([
  ['--minutes', 'ten', 'is not a number above 0'],
  ['--seed', '1.5', 'is not a whole number'],
  ['--only', 'sums', 'there is no oracle sums'],
  ['--replay', 'package.json', 'Name a file that the search has saved'],
])('%s %s is refused', (flag, value, text) => {
  expect(() => planOf([flag, value])).toThrow(text)
})

test.each([0, 1, 2, 3])('half of the seeds 4n + %i draw a large cluster', (remainder) => {
  const seeds = Array.from({ length: 100 }, (_, at) => 8_000 + 4 * at + remainder)
  expect(seeds.filter(drawsLargeCluster)).toHaveLength(50)
})
