import { expect, test } from 'vitest'
import { seededRandom } from '../../../../cluster/random.ts'
import { errorOf } from '../../../../src/insight/keys/top/key-counts.ts'
import { HeavyHitters, ROWS } from '../../../../src/insight/keys/top/recent-counts.ts'

const random = () => {
  const source = seededRandom(1)
  return () => source.nextInt(2 ** 32) / 2 ** 32
}

test('the most frequent of a hundred thousand keys are found, with the stated error', () => {
  const next = random()
  const counter = new HeavyHitters(next)
  const numbers = new Map<string, number>()
  for (let check = 0; check < 200_000; check++) {
    // Zipf's law: the key of rank r has a share that is proportional to 1 / r.
    const key = `key-${Math.floor(100_000 ** next())}`
    numbers.set(key, (numbers.get(key) ?? 0) + 1)
    counter.add(key, 1)
  }
  expect(numbers.size).toBeGreaterThan(10 * ROWS)
  const { total, keys } = counter.highest(50)
  expect(total).toBe(200_000)
  const ranking = [...numbers].sort(([, a], [, b]) => b - a)
  expect(keys.slice(0, 10).map(({ key }) => key)).toEqual(ranking.slice(0, 10).map(([key]) => key))
  const wrong = keys.filter((one) => {
    return Math.abs(one.count - (numbers.get(one.key) ?? 0)) > errorOf(one)
  })
  expect(wrong.length).toBeLessThanOrEqual(0.05 * keys.length)
})

test('few keys are counted exactly, whatever their texts are', () => {
  const counter = new HeavyHitters(random())
  const keys = ['__proto__', 'a', 'aa', 'ü€😀', '\0', 'k'.repeat(256)]
  for (const [index, key] of keys.entries()) counter.add(key, index + 1)
  for (const [index, key] of keys.entries()) counter.add(key, 10 * (index + 1))
  const expected = keys.map((key, index) => ({ key, count: 11 * (index + 1), variance: 0 }))
  expect(counter.highest(10)).toEqual({ total: 231, unlisted: 0, keys: expected.reverse() })
  counter.clear()
  expect(counter.highest(10)).toEqual({ total: 0, unlisted: 0, keys: [] })
})
