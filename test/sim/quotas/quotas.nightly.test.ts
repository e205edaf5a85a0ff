import { test } from 'vitest'
import { expectRandomRunWithinBound } from './random-runs.ts'

const RUNS = 300

test('Envoys stay within the bound in random runs with new seeds', { timeout: 600_000 }, () => {
  const first = Number(process.env.QUOTA_SEED ?? Date.now() % 1e9)
  const used = Array.from({ length: RUNS }, (_, index) => expectRandomRunWithinBound(first + index))
  const highest = Math.round(100 * Math.max(...used))
  console.log(
    `${RUNS} runs from QUOTA_SEED=${first}: the overshoot is at most ${highest} % of its bound`,
  )
})
