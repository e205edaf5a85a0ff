import { pino } from 'pino'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { pushedCounts } from '../../cluster/anti-entropy/push.ts'
import type { Message } from '../../cluster/message.ts'
import { seededRandom } from '../../cluster/random.ts'
import { BUSY_INPUTS, DECISION_INPUTS } from '../../cluster/scheduler/tick-schedule.ts'
import { IDLE_TICK_MS, REST_AFTER_MS, REST_TICK_MS } from '../../cluster/timing.ts'
import type { Transport, TransportListener } from '../../cluster/transport.ts'
import { encodeMessage } from '../../cluster/wire/message-codec.ts'
import { PROTOCOL_VERSION } from '../../cluster/wire/protocol-version.ts'
import { NO_COUNTS } from '../../crdt/counts.ts'
import { incarnationAt, type NodeId } from '../../crdt/node-id.ts'
import { Node } from '../../src/core/node/node.ts'
import { parseRulesValue } from '../../src/rules/loading/load.ts'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { ReservationIds } from '../../src/runtime/checks/reservation-ids.ts'
import { ClusterQueries } from '../../src/runtime/cluster/cluster-queries.ts'
import { Driver } from '../../src/runtime/driver.ts'
import { createWallClock } from '../../src/runtime/timing/clock.ts'
import { createMetrics } from '../../src/telemetry/metrics/metrics.ts'
import { memberRecord, n1, n2, nodeOptions } from '../support/core/nodes.ts'
import { MemoryNode } from '../support/in-process/memory-node.ts'

const RULES = [{ name: 'demo', limits: [{ rate: { count: 100, periodMs: 1_000 }, burst: 100 }] }]
const DESCRIPTION = { rules: 'abc', gossipIntervalMs: 500, fanout: 3 }

/** A peer that is linked, is a member, and never answers. */
function withSilentPeer() {
  let listener: TransportListener | undefined
  const transport: Transport = {
    self: n1,
    attach: (attached) => {
      listener = attached
    },
    broadcast: () => undefined,
    send: () => true,
    addPeer: () => undefined,
    removePeer: () => undefined,
  }
  const nowMs = Date.now()
  const self = memberRecord(n1, 'joining', { incarnation: incarnationAt(nowMs, 0) })
  const options = nodeOptions(RULES, { self, keysMax: 100, description: DESCRIPTION })
  const node = new Node(options, seededRandom(1), nowMs)
  const metrics = createMetrics({ book: parseRulesValue(RULES) })
  const log = pino({ level: 'silent' })
  const driver = new Driver({
    core: node,
    book: parseRulesValue(RULES),
    clock: createWallClock(),
    metrics,
    log,
    transport,
  })
  driver.start()
  listener?.onLinkUp(n2, PROTOCOL_VERSION)
  const members = [memberRecord(n2, 'active', { incarnation: incarnationAt(nowMs, 1) })]
  listener?.onFrame(n2, encodeMessage({ type: 'membership-sync', view: 1, members }))
  const state = node.limiter.rule('demo')
  let key = 0
  while (node.replica.membership.placement.owner(state?.hash(`${key}`).hi ?? 0) !== n2) key += 1
  const receive = (message: Message) => listener?.onFrame(n2, encodeMessage(message))
  return { driver, metrics, receive, listener, request: { rule: 'demo', key: `${key}`, cost: 1 } }
}

test('a rule that only other nodes may have is not called unknown', () => {
  const { driver, metrics, receive } = withSilentPeer()
  const reservationIds = new ReservationIds(Buffer.from('secret'))
  const checks = new Checks({
    driver,
    queries: new ClusterQueries(driver.core.replica, undefined),
    metrics,
    reservationIds,
  })
  const check = { rule: 'new', key: 'a' }
  expect(checks.check(check)).toMatchObject({ code: 'unknown_rule' })
  receive({ type: 'settings', ...DESCRIPTION, rules: 'changed' })
  expect(checks.check(check)).toMatchObject({ code: 'rule_not_loaded' })
  receive({ type: 'settings', ...DESCRIPTION, rules: driver.book.version })
  expect(checks.check(check)).toMatchObject({ code: 'unknown_rule' })
  driver.stop()
})

test('checks at once have the same time, in whole milliseconds', () => {
  const node = new MemoryNode(parseRulesValue(RULES))
  node.nowMs = 10.5
  const later = () => {
    node.nowMs += 5
    return node.driver.timeMs()
  }
  expect(node.driver.atOnce(() => [later(), node.driver.atOnce(later), later()])).toEqual([
    10, 10, 10,
  ])
  const fail = () => {
    throw new Error('failed')
  }
  expect(() => node.driver.atOnce(fail)).toThrow('failed')
  expect(later()).toBe(30)
})

test('many checks end the rest of a node, so that an overload is noticed soon', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const book = parseRulesValue(RULES)
  const onTick = vi.fn()
  const driver = new Driver({
    book,
    metrics: createMetrics({ book }),
    log: pino({ level: 'silent' }),
    core: new Node(nodeOptions(RULES, { joinsCluster: false }), seededRandom(1), Date.now()),
    clock: { nowMs: () => Date.now() },
  })
  driver.onTick(onTick)
  driver.start()
  for (let laterMs = 0; laterMs < REST_TICK_MS; laterMs += 50) {
    vi.advanceTimersByTime(2 * REST_AFTER_MS + laterMs)
    onTick.mockClear()
    for (let count = 0; count < BUSY_INPUTS / DECISION_INPUTS; count++)
      expect(driver.check({ rule: 'demo', key: 'a', cost: 0 })).toMatchObject({ allowed: true })
    vi.advanceTimersByTime(IDLE_TICK_MS + 1)
    expect(onTick).toHaveBeenCalled()
  }
  driver.stop()
})

function amongHundredNodes() {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers().restoreAllMocks())
  const { driver, receive, listener } = withSilentPeer()
  onTestFinished(() => driver.stop())
  const peers = Array.from({ length: 98 }, (_, at) => `pod-${at}` as NodeId)
  const incarnation = incarnationAt(Date.now(), 2)
  for (const peer of peers) {
    listener?.onLinkUp(peer, PROTOCOL_VERSION)
    const members = [memberRecord(peer, 'active', { incarnation })]
    receive({ type: 'membership-sync', view: 1, members })
  }
  vi.advanceTimersByTime(100)
  return { driver, receive }
}

test('a node merges the counts that wait for it before it leaves', () => {
  const { driver, receive } = amongHundredNodes()
  const seen: string[] = []
  vi.spyOn(driver.core, 'receive').mockImplementation((_from, { type }) => {
    seen.push(`${type} while ${driver.core.replica.membership.self.state}`)
  })
  const { state } = driver.core.replica.membership.self
  receive(pushedCounts(NO_COUNTS))
  expect(seen).toEqual([])
  driver.leave()
  expect(seen).toEqual([`repair while ${state}`])
})

describe('a driver that stops', () => {
  test('answers every check that still waits for a peer, and every later one', async () => {
    const { driver, request } = withSilentPeer()
    const waiting = driver.check(request)
    expect(waiting).toBeInstanceOf(Promise)
    driver.stop()
    expect(await waiting).toMatchObject({ allowed: true, owner: 'n2', node: 'n1' })
    expect(await driver.check(request)).toMatchObject({ allowed: true })
  })
})

describe('a check that a node decides for another', () => {
  test('is counted as a fallback', async () => {
    const { driver, metrics, request } = withSilentPeer()
    expect(await driver.check(request)).toMatchObject({ decidedBy: 'replica' })
    driver.stop()
    expect(await metrics.exposition()).toContain(
      'rate_limiter_fallbacks_total{reason="owner_unreachable"} 1',
    )
  })
})
