import { expect, test } from 'vitest'
import { CALM_AFTER_MS, UPKEEP_MS } from '../../../cluster/scheduler/tick-schedule.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { DEMO, settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const SETTINGS = { rules: 'equal', gossipIntervalMs: 500, fanout: 3 }

function start(nodes = 3) {
  const descriptions = { n1: SETTINGS, n2: SETTINGS, n3: SETTINGS }
  const cluster = settledCluster({ nodes, descriptions })
  const node = cluster.node(n1)
  const tick = node.tick.bind(node)
  let upkeepsMs: number[] = []
  node.tick = (nowMs) => {
    const isUpkeep = tick(nowMs)
    if (isUpkeep) upkeepsMs.push(nowMs)
    return isUpkeep
  }
  /** Lets time pass. Returns the longest time in which n1 has done no upkeep. */
  const longestPauseMs = (withinMs: number) => {
    upkeepsMs = [cluster.nowMs]
    cluster.advance(withinMs)
    const endsMs = [...upkeepsMs.slice(1), cluster.nowMs]
    return Math.max(...endsMs.map((endMs, at) => endMs - (upkeepsMs[at] as number)))
  }
  return { cluster, node, longestPauseMs }
}

/** Spares a test the wait. */
function startCalm() {
  const started = start()
  const { cluster, node } = started
  cluster.advance(1_000)
  node.replica.tickSchedule.onChange(cluster.nowMs - CALM_AFTER_MS)
  return started
}

test('a new node does its upkeep in each tick, and a calm one every five seconds', () => {
  const { longestPauseMs } = start()
  expect(longestPauseMs(CALM_AFTER_MS - 1_000)).toBe(TICK_MS)
  const pauseMs = longestPauseMs(3 * UPKEEP_MS)
  expect(pauseMs).toBeGreaterThan(UPKEEP_MS / 2)
  expect(pauseMs).toBeLessThanOrEqual(UPKEEP_MS)
})

test('checks, forwards and rounds leave a node calm', () => {
  const { cluster, node } = startCalm()
  for (const owner of [n1, n2])
    for (const asked of [n1, n2]) cluster.check(asked, { key: cluster.keyOwnedBy(owner) })
  cluster.advance(UPKEEP_MS + 1_000)
  expect(node.replica.tickSchedule.isCalm(cluster.nowMs)).toBe(true)
})

test.each<[string, (cluster: VirtualCluster) => void]>([
  ['its rules change', (cluster) => cluster.node(n1).changeRules([DEMO], cluster.nowMs)],
  [
    'a peer has other settings',
    (cluster) => cluster.node(n2).replica.peerMetadata.setRulesVersion('other'),
  ],
  ['a peer leaves', (cluster) => cluster.node(n3).leave(cluster.nowMs)],
  ['a peer is killed', (cluster) => cluster.kill(n3)],
  ['it leaves', (cluster) => cluster.node(n1).leave(cluster.nowMs)],
])('a calm node does its upkeep in each tick again when %s', (_, change) => {
  const { cluster, longestPauseMs } = startCalm()
  expect(longestPauseMs(500)).toBeGreaterThan(10 * TICK_MS)
  change(cluster)
  expect(longestPauseMs(2_000)).toBe(TICK_MS)
})

test('a node does not become calm while a member is silent', () => {
  const { cluster, longestPauseMs } = start(2)
  cluster.stop(n2)
  expect(longestPauseMs(CALM_AFTER_MS + 3 * UPKEEP_MS)).toBe(TICK_MS)
})

test('a change that brings work wakes a calm node', () => {
  const { cluster, node } = startCalm()
  cluster.advance(1_000)
  const { replica } = node
  expect(replica.nextTickMs(cluster.nowMs)).toBeGreaterThan(cluster.nowMs + TICK_MS)
  node.leave(cluster.nowMs)
  expect(replica.nextTickMs(cluster.nowMs)).toBe(cluster.nowMs + TICK_MS)
})

test('a calm node that scans a table does not rest between the steps', () => {
  const { cluster, node } = startCalm()
  cluster.advance(1_000)
  const { replica } = node
  expect(replica.nextTickMs(cluster.nowMs)).toBeGreaterThan(cluster.nowMs + TICK_MS)
  // Like the compactor and the list of near keys, after the tick of the replica.
  replica.budget.take('compaction', cluster.nowMs)
  expect(replica.nextTickMs(cluster.nowMs)).toBe(cluster.nowMs + TICK_MS)
})
