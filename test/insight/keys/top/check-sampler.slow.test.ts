import { expect, test } from 'vitest'
import { CheckSampler } from '../../../../src/insight/keys/top/top-keys.ts'
import { seededFractions } from '../../../support/seeded-fractions.ts'

const sumOf = (sampler: CheckSampler, checks: number) => {
  let sum = 0
  for (let check = 0; check < checks; check++) sum += sampler.next()
  return sum
}

test('up to 20,000 checks a second are counted one by one', () => {
  const sampler = new CheckSampler(seededFractions())
  for (let tick = 0; tick < 1_000; tick++) {
    for (let check = 0; check < 200; check++) expect(sampler.next()).toBe(1)
    sampler.tick(10 * (tick + 1))
  }
})

test('more checks are sampled, with the right sum', () => {
  const sampler = new CheckSampler(seededFractions())
  expect(sumOf(sampler, 20_000)).toBe(20_000)
  const sum = sumOf(sampler, 1_000_000)
  expect(Math.abs(sum - 1_000_000)).toBeLessThan(20_000)
})
