import { expect, test } from 'vitest'
import { redisClientsTable } from '../../bench/peers/redis-clients/comparison.ts'

test('the table has checks per second, and their ratios to the last server by rounds', () => {
  const finding = (title: string, commands: number, cpuUs: readonly number[]) => {
    return { title, commands, cpuUs }
  }
  const table = redisClientsTable([
    finding('Weir', 1, [20, 10, 40]),
    finding('Redis', 1, [30, 20, 40]),
    finding('Weir', 16, [4, 4, 4]),
    finding('Redis', 16, [8, 8, 10]),
  ])
  expect(table.slice(2)).toEqual([
    '| Weir | 50,000 (1.50×) | 250,000 (2.00×) |',
    '| Redis | 33,333 (1.00×) | 125,000 (1.00×) |',
  ])
})
