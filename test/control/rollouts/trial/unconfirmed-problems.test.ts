import { expect, test } from 'vitest'
import { UnconfirmedProblems } from '../../../../src/control/rollouts/trial/unconfirmed-problems.ts'

/** Reviews every half second. Returns how many slow checks count. */
function countedAfter(isHealthyAt: (atMs: number) => boolean): number {
  const problems = new UnconfirmedProblems()
  let counted = 0
  for (let atMs = 10_000; atMs < 20_000; atMs += 500) {
    if (atMs === 12_000) for (let check = 0; check < 7; check++) problems.add('canaries', 'slow')
    counted += problems.review(isHealthyAt(atMs), atMs).canaries.slow
  }
  return counted
}

test('slow checks count when it is clear that no node had failed', () => {
  expect(countedAfter(() => true)).toBe(7)
})

test('slow checks do not count if a node is found to have failed 2 s later', () => {
  expect(countedAfter((atMs) => atMs < 14_000 || atMs > 16_000)).toBe(0)
})
