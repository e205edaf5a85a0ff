import { Packr } from 'msgpackr'
import { pino } from 'pino'
import { afterEach, describe, expect, test } from 'vitest'
import {
  BLOCKLIST_PEERS_MAX,
  MALFORMED_FRAME_DECAY_MS,
  MALFORMED_FRAME_PAUSE_MS,
  MALFORMED_FRAMES_MAX,
  PEER_BLOCK_MS,
} from '../../cluster/libp2p/resource-limits.ts'
import { PeerBlocklist } from '../../cluster/libp2p/security/peer-blocklist.ts'
import type { Libp2pTransport } from '../../cluster/libp2p/transport.ts'
import { seededRandom } from '../../cluster/random.ts'
import { FRAME_BYTES_MAX } from '../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { Node } from '../../src/core/node/node.ts'
import { parseRulesValue } from '../../src/rules/loading/load.ts'
import { Driver } from '../../src/runtime/driver.ts'
import { createWallClock } from '../../src/runtime/timing/clock.ts'
import { createMetrics } from '../../src/telemetry/metrics/metrics.ts'
import { stateOf } from '../support/core/attacked-cluster.ts'
import { memberRecord, nodeOptions } from '../support/core/nodes.ts'
import { Libp2pTransports, until } from '../support/network/libp2p-transports.ts'
import { Recorder } from '../support/network/transport-recorder.ts'
import { metricOf } from '../support/telemetry/metric-values.ts'

// A peer that has the key and sends frames that make no sense changes nothing, is counted, slowed,
// and cut off.

const RULES = [{ name: 'demo', limits: [{ rate: { count: 60, periodMs: 60_000 }, burst: 60 }] }]
const transports = new Libp2pTransports()
const opened: Victim[] = []
afterEach(async () => {
  for (const victim of opened.splice(0)) victim.driver.stop()
  await transports.stopAll()
})

/** A whole node on a real transport, whose inside can be looked at. */
class Victim {
  readonly node: Node
  readonly driver: Driver
  readonly log: string[] = []
  readonly #metrics = createMetrics({ book: parseRulesValue(RULES) })
  readonly #transport: Libp2pTransport

  static async start(): Promise<Victim> {
    const victim = new Victim(await transports.start('victim'))
    opened.push(victim)
    await victim.driver.check({ rule: 'demo', key: 'watched', cost: 20 })
    return victim
  }

  constructor(transport: Libp2pTransport) {
    this.#transport = transport
    const book = parseRulesValue(RULES)
    const { addresses } = transport
    const self = memberRecord(transport.self, 'joining', { name: 'victim', addresses })
    this.node = new Node(nodeOptions(book.coreRules, { self }), seededRandom(1), Date.now())
    this.driver = new Driver({
      core: this.node,
      book,
      clock: createWallClock(),
      metrics: this.#metrics,
      log: pino({ level: 'warn' }, { write: (line: string) => void this.log.push(line) }),
      transport,
    })
    this.driver.start()
  }

  get addresses(): readonly string[] {
    return this.#transport.addresses
  }

  get id(): NodeId {
    return this.#transport.self
  }

  state(): string {
    return stateOf(this.node, Date.now())
  }

  async counted(metric: string): Promise<number> {
    return metricOf(await this.#metrics.exposition(), metric)
  }
}

/** A peer that is linked with the victim, and sends what it likes. */
async function hostilePeer(victim: Victim): Promise<{ peer: Libp2pTransport; heard: Recorder }> {
  const peer = await transports.start('hostile', { seeds: victim.addresses })
  const heard = new Recorder(peer)
  await until('they are linked', () => heard.isLinked(victim.id))
  return { peer, heard }
}

const pack = (value: unknown) => new Packr({ useRecords: false }).pack(value)
const counts = (entry: readonly unknown[]) => [['n1', 1, 0], [['demo', [1_000], [1], entry]]]
const rubbish: [what: string, frame: Uint8Array][] = [
  ['nothing', new Uint8Array(0)],
  ['a byte that is no MessagePack', Uint8Array.of(0xc1)],
  ['JSON', new TextEncoder().encode('{"type":"gossip"}')],
  ['a nest of 60,000 lists', new Uint8Array(60_000).fill(0x91)],
  ['a list that claims four billion items', Uint8Array.of(0xdd, 255, 255, 255, 255)],
  ['a whole frame of ones', new Uint8Array(FRAME_BYTES_MAX).fill(0xff)],
  ['a gossip that is cut short', pack([1, 0, 1, 1, 1, 0, [], []]).subarray(0, 6)],
  ['a wrong type', pack([1, 1, '0', []])],
  ['a negative number', pack([1, 0, -1, 1, 1, 0, [], [[], []]])],
  ['a fraction', pack([1, 0, 0.5, 1, 1, 0, [], [[], []]])],
  ['a number beyond whole ones', pack([1, 0, 2 ** 62, 1, 1, 0, [], [[], []]])],
  ['a prototype', pack([1, 1, 0, [{ __proto__: null, constructor: 1 }]])],
  ['a negative count', pack([1, 0, 1, 1, 1, 0, [], counts([1, 2, 0, 0, 1, -7])])],
  [
    'a count of an actor that is not named',
    pack([1, 0, 1, 1, 1, 0, [], counts([1, 2, 9, 0, 1, 7])]),
  ],
  ['counts that are cut short', pack([1, 0, 1, 1, 1, 0, [], counts([1, 2, 0, 0, 9, 7])])],
]

describe('a peer that sends rubbish', () => {
  test.each(rubbish)('(%s) changes nothing and is counted', async (_, frame) => {
    const victim = await Victim.start()
    const { heard } = await hostilePeer(victim)
    const before = victim.state()
    expect(heard.guarded.send(victim.id, frame)).toBe(true)
    await until('it is counted', () => victim.log.length > 0)
    expect(await victim.counted('rate_limiter_malformed_frames_total')).toBe(1)
    expect(victim.state()).toBe(before)
    expect(heard.isLinked(victim.id)).toBe(true)
  })

  test('again and again is read slowly, then cut off, and its gossip is not heard either', async () => {
    const victim = await Victim.start()
    const { peer, heard } = await hostilePeer(victim)
    const before = victim.state()
    const memoryBefore = process.memoryUsage().rss
    const startMs = performance.now()
    const frame = new Uint8Array(FRAME_BYTES_MAX).fill(0xff)
    for (let sent = 0; sent < 3 * MALFORMED_FRAMES_MAX; sent++) heard.guarded.send(victim.id, frame)
    await until('it is cut off', () => !heard.isLinked(victim.id))
    expect(performance.now() - startMs).toBeGreaterThan(
      MALFORMED_FRAMES_MAX * MALFORMED_FRAME_PAUSE_MS,
    )
    const frames = await victim.counted('rate_limiter_malformed_frames_total')
    expect(frames).toBe(MALFORMED_FRAMES_MAX + 1)
    expect(await victim.counted('rate_limiter_peers_distrusted_total')).toBe(1)
    expect(victim.log.at(-1)).toContain('peer_distrusted')
    // It goes on trying, and is not let in; what it says to all is not heard.
    heard.guarded.addPeer(victim.id, victim.addresses)
    const faults = transports.faults('victim')
    await until('it has been turned away twice', () => {
      peer.broadcast(frame)
      return faults.filter(({ type }) => type === 'distrusted').length >= 2
    })
    expect(heard.isLinked(victim.id)).toBe(false)
    expect(await victim.counted('rate_limiter_malformed_frames_total')).toBe(frames)
    expect(victim.state()).toBe(before)
    expect(process.memoryUsage().rss - memoryBefore).toBeLessThan(256 * 1024 ** 2)
    expect(await victim.driver.check({ rule: 'demo', key: 'watched', cost: 0 })).toMatchObject({
      type: 'answer',
      decidedBy: 'owner',
    })
  })

  test('of a later version is ignored without a warning, and stays linked', async () => {
    const victim = await Victim.start()
    const { heard } = await hostilePeer(victim)
    const before = victim.state()
    const later = [pack([9, 0, 1]), pack([1, 99, 'something new'])]
    const times = 2 * MALFORMED_FRAMES_MAX
    for (let sent = 0; sent < times; sent++) {
      for (const frame of later) heard.guarded.send(victim.id, frame)
    }
    // The frames of a link arrive in order, so the warning about the last one proves that all were read.
    heard.guarded.send(victim.id, pack([1, 0]))
    await until('the last frame is read', () => victim.log.length > 0)
    expect(victim.log).toHaveLength(1)
    expect(heard.isLinked(victim.id)).toBe(true)
    expect(victim.state()).toBe(before)
  })
})

describe('distrust', () => {
  const peer = 'p' as NodeId

  test('ends after its time, and begins anew', () => {
    const distrust = new PeerBlocklist()
    const add = (nowMs: number) => distrust.recordMalformedFrame(peer, nowMs)
    for (let frame = 0; frame < MALFORMED_FRAMES_MAX; frame++) expect(add(0)).toBe(false)
    expect(distrust.isBlocked(peer, 0)).toBe(false)
    expect(add(0)).toBe(true)
    expect(distrust.isBlocked(peer, PEER_BLOCK_MS - 1)).toBe(true)
    expect(distrust.isBlocked(peer, PEER_BLOCK_MS)).toBe(false)
    for (let frame = 0; frame < MALFORMED_FRAMES_MAX; frame++)
      expect(add(PEER_BLOCK_MS)).toBe(false)
    expect(add(PEER_BLOCK_MS)).toBe(true)
  })

  test('forgives a frame now and then', () => {
    const distrust = new PeerBlocklist()
    for (let frame = 0; frame < 1_000; frame++) {
      expect(distrust.recordMalformedFrame(peer, frame * MALFORMED_FRAME_DECAY_MS)).toBe(false)
    }
  })

  test('of so many peers is all that is remembered', () => {
    const distrust = new PeerBlocklist()
    for (let frame = 0; frame <= MALFORMED_FRAMES_MAX; frame++)
      distrust.recordMalformedFrame(peer, 0)
    const others = (count: number) => {
      for (let other = 0; other < count; other++)
        distrust.recordMalformedFrame(`p${other}` as NodeId, 0)
    }
    others(BLOCKLIST_PEERS_MAX - 1)
    expect(distrust.isBlocked(peer, 0)).toBe(true)
    others(BLOCKLIST_PEERS_MAX)
    expect(distrust.isBlocked(peer, 0)).toBe(false)
  })
})
