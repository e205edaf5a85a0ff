import { expect, test } from 'vitest'
import type { LoadTurns, RouteTurns } from '../../bench/peers/application/findings.ts'
import { applicationTable, targetsTable } from '../../bench/peers/application/table.ts'
import type { ApplicationTurn } from '../../bench/processes/application.ts'

function turn(applicationUs: number, serversUs: number, rest = {}): ApplicationTurn {
  const usual = {
    checksPerSecond: 50_000,
    p50Us: 500,
    p99Us: 2_000,
    checks: 1_000,
    refused: 0,
    irregular: 0,
  }
  return { applicationUs, serversUs, ...usual, ...rest }
}

function loads(routes: Partial<RouteTurns>): LoadTurns {
  const redis = routes.redis ?? [turn(10, 10)]
  const all = { redis, list: redis, sidecar: redis, embedded: redis, ...routes }
  return { '64 in flight': all, '1 in flight': all, '100/s': all }
}

function rowsOf(local: LoadTurns, remote = local): string[] {
  return applicationTable({ local, remote, addedRoundTripUs: 500 }).slice(2)
}

test('the ratio to Redis is the median of the ratios of the rounds', () => {
  const redis = [turn(5, 5), turn(10, 10), turn(20, 20)]
  const list = [turn(4, 1), turn(20, 10), turn(10, 10)]
  expect(rowsOf(loads({ redis, list }))[1]).toBe(
    '| 64 in flight | Weir, list of nodes | 50,000 | 10 µs | 20 µs (0.50×) | 0.5 ms | 2 ms |',
  )
})

test('remote rows follow the local ones, and are compared with the remote Redis', () => {
  const rows = rowsOf(loads({}), loads({ redis: [turn(20, 20)], list: [turn(5, 5)] }))
  expect(rows).toHaveLength(24)
  expect(rows[13]).toMatch(/^\| 64 in flight, remote \| .*list of nodes.* 10 µs \(0\.25×\)/)
})

test('a row shows the checks that had no regular answer', () => {
  const rows = rowsOf(loads({ sidecar: [turn(1, 1, { irregular: 7 })] }))
  expect(rows[2]).toContain('sidecar; 7 refused, degraded or failed')
})

test('a target is met up to its bound', () => {
  const turns = loads({ list: [turn(13, 5)], sidecar: [turn(20, 20, { p99Us: 3_000 })] })
  const verdicts = targetsTable(turns).map((line) => line.slice(2, -2).split(' | ').slice(3))
  expect(verdicts.slice(2).map((cells) => cells.join(' '))).toEqual([
    '0.90 ≤ 0.9 met',
    '2.00 ≤ 1.3 missed',
    '0.90 ≤ 1.2 met',
    '2.00 ≤ 2 met',
    '0.90 ≤ 1.5 met',
    '2.00 ≤ 2 met',
    '2.00 ≥ 1.5 met',
    '1.00 ≤ 1 met',
    '1.50 ≤ 1 missed',
  ])
})
