import { expect, test } from 'vitest'
import { machineLoadIn } from '../../../bench/harness/machine-load.ts'

/** The two numbers at the end are the times of guests, which `user` includes. */
const stat = (user: number, idle: number) =>
  `cpu  ${user} 5 7 ${idle} 3 0 1 2 ${user} 0\ncpu0 1 2\n`

test('a full second shows beside the mean of a phase', () => {
  const seconds = [stat(0, 0), stat(196, 4), stat(300, 100), stat(350, 250), stat(400, 400)]
  expect(machineLoadIn(seconds)).toEqual({ busyPercent: 50, fullPercent: 25 })
})
