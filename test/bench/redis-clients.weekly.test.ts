import { expect, test } from 'vitest'
import { redisClientsTable } from '../../bench/peers/redis-clients/comparison.ts'

test('the table has the ratios of processor times, round by round', () => {
  const finding = (title: string, commands: number, cpuUs: readonly number[]) => {
    return { title, commands, cpuUs }
  }
  const table = redisClientsTable([
    finding('Weir', 1, [20, 10, 40]),
    finding('Redis', 1, [30, 20, 40]),
    finding('Weir', 16, [4, 4, 4]),
    finding('Redis', 16, [8, 8, 10]),
  ])
  expect(table.slice(2)).toEqual(['| 1 | 0.67 |', '| 16 | 0.50 |'])
})
