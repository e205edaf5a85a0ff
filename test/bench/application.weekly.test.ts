import { expect, test } from 'vitest'
import type { LoadTurns, RouteTurns } from '../../bench/peers/application/findings.ts'
import {
  applicationTable,
  latencyTable,
  targetsTable,
  typicalTable,
} from '../../bench/peers/application/table.ts'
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
  const all = { redis, list: [...redis], sidecar: [...redis], embedded: [...redis], ...routes }
  return { '64 in flight': all, '1 in flight': all, '100/s': all }
}

function rowsOf(local: LoadTurns, remote = local): string[] {
  return applicationTable({ local, remote, addedRoundTripUs: 500 }).slice(2)
}

test('the ratio to Redis is the median of the ratios of the rounds', () => {
  const redis = [turn(5, 5), turn(10, 10), turn(20, 20)]
  const list = [turn(4, 1), turn(20, 10), turn(10, 10)]
  expect(rowsOf(loads({ redis, list }))[0]).toBe(
    '| 64 in flight | 20 | 20 (0.50×) | 20 (1.00×) | 20 (1.00×) | 0 |',
  )
})

test('remote rows follow the local ones, and are compared with the remote Redis', () => {
  const rows = rowsOf(loads({}), loads({ redis: [turn(20, 20)], list: [turn(5, 5)] }))
  expect(rows).toHaveLength(6)
  expect(rows[3]).toContain('| 64 in flight, remote | 40 | 10 (0.25×) |')
})

test('a column has the checks that were degraded or failed', () => {
  const local = loads({ sidecar: [turn(1, 1, { irregular: 7 })] })
  expect(rowsOf(local)[0]).toMatch(/ 7 \|$/)
  expect(latencyTable({ local, remote: local, addedRoundTripUs: 500 })[4]).toBe(
    '| 64 in flight | Weir, sidecar | 50,000 | 1 | 0.5 | 2 | 7 |',
  )
})

test('the typical workload shows the refused share of all rounds together', () => {
  const redis = [turn(5, 5), turn(5, 5)]
  const list = [turn(10, 10, { refused: 300, irregular: 2 }), turn(10, 10, { checks: 2_000 })]
  const overshoot = redis.map(() => turn(10, 5, { p50Us: 200 }))
  const node = { private: 61.4, resident: 130.2 }
  const memory = { redis: { private: 5, resident: 12 }, list: node, sidecar: node, overshoot: node }
  const table = typicalTable([
    { nodes: 3, load: '1,000/s', turns: { redis, list, sidecar: list, overshoot }, memory },
  ])
  expect(table[2]).toBe('| 3 | 1,000/s | Redis | 10 | 0.5 | 2 | 5 of 12 | 0.0 | 0 |')
  expect(table[3]).toContain('| sidecar, recommended | 15 (1.50×) | 0.2 (0.40×) |')
  expect(table[5]).toBe(
    '| 3 | 1,000/s | list of nodes, exact | 20 (2.00×) | 0.5 (1.00×) | 2 (1.00×) | 61 of 130 | 10.0 | 2 |',
  )
})

test('a target is met up to its bound', () => {
  const turns = loads({ list: [turn(11, 5)], sidecar: [turn(20, 20, { p99Us: 3_000 })] })
  const verdicts = targetsTable(turns).map((line) => line.slice(2, -2).split(' | ').slice(3))
  expect(verdicts.slice(2).map((cells) => cells.join(' '))).toEqual([
    '0.80 ≤ 0.8 met',
    '2.00 ≤ 1.3 missed',
    '0.80 ≤ 1.1 met',
    '2.00 ≤ 2.6 met',
    '0.80 ≤ 1.4 met',
    '2.00 ≤ 2.2 met',
    '2.00 ≥ 1.5 met',
    '1.00 ≤ 1 met',
    '1.50 ≤ 1 missed',
  ])
})
