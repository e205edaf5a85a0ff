import { describe, expect, test } from 'vitest'
import { seededRandom } from '../../cluster/random.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { memoryAddress, Network, type NetworkOptions } from '../../sim/engine/network/network.ts'
import { type TransportHarness, transportContract } from '../support/network/transport-contract.ts'
import { Recorder } from '../support/network/transport-recorder.ts'

const TIMEOUT_MS = 10_000
const SETTLE_MS = 2_000
const DELAY = { minMs: 0.2, maxMs: 5 }

function memoryHarness(): Promise<TransportHarness> {
  const network = new Network({ random: seededRandom(1), delay: DELAY })
  let nowMs = 0
  const harness: TransportHarness = {
    async start(name) {
      const id = name as NodeId
      return { transport: network.startEndpoint(id), addresses: [memoryAddress(id)] }
    },
    async kill(name) {
      network.kill(name as NodeId)
    },
    async until(what, condition) {
      const deadlineMs = nowMs + TIMEOUT_MS
      do {
        network.runUntil(++nowMs)
        if (nowMs > deadlineMs) throw new Error(`not within ${TIMEOUT_MS} ms: ${what}`)
      } while (!condition())
    },
    async settle() {
      nowMs += SETTLE_MS
      network.runUntil(nowMs)
    },
    stop: () => Promise.resolve(),
  }
  return Promise.resolve(harness)
}

transportContract('the simulated network', memoryHarness)

/** Nodes that all know each other, after they have linked. */
function cluster(names: readonly string[], options: Partial<NetworkOptions> = {}) {
  const network = new Network({ random: seededRandom(7), delay: DELAY, ...options })
  const ids = names.map((name) => name as NodeId)
  const nodes = new Map(ids.map((id) => [id, new Recorder(network.startEndpoint(id))]))
  const node = (name: string): Recorder => {
    const found = nodes.get(name as NodeId)
    if (found === undefined) throw new Error(`no node ${name}`)
    return found
  }
  for (const recorder of nodes.values()) {
    for (const id of ids) recorder.guarded.addPeer(id, [memoryAddress(id)])
  }
  network.runUntil(1_000)
  return { network, node, id: (name: string) => name as NodeId }
}

describe('deliveries of the simulated network', () => {
  test('are complete when all links are open', () => {
    const { network } = cluster(['a', 'b', 'c'])
    expect(network.nextEventAtMs()).toBe(Number.POSITIVE_INFINITY)
  })

  test('are announced with their time, and take place at that time', () => {
    const { network, node, id } = cluster(['a', 'b'])
    network.setDelay(id('a'), id('b'), { minMs: 30, maxMs: 30 })
    node('a').guarded.send(id('b'), Uint8Array.of(1))
    expect(network.nextEventAtMs()).toBe(1_030)
    network.runUntil(1_029)
    expect(node('b').frames).toHaveLength(0)
    network.runUntil(1_030)
    expect(node('b').frames).toHaveLength(1)
  })

  test('are equal for equal seeds, and differ for another seed', () => {
    const run = (seed: number) => {
      const { network, node, id } = cluster(['a', 'b', 'c', 'd'], {
        random: seededRandom(seed),
        gossipLoss: 0.3,
        gossipDuplicates: 0.2,
      })
      const times: string[] = []
      for (let round = 0; round < 50; round++) {
        node('a').guarded.broadcast(Uint8Array.of(round))
        node('b').guarded.send(id('c'), Uint8Array.of(round))
        times.push(network.nextEventAtMs().toFixed(3))
        network.runUntil(1_000 + round)
      }
      network.runUntil(5_000)
      return [times, ...['a', 'b', 'c', 'd'].map((name) => node(name).frames)]
    }
    expect(run(3)).toEqual(run(3))
    expect(run(3)).not.toEqual(run(4))
  })

  test('of broadcasts are lost, duplicated and reordered as configured; those of streams are not', () => {
    const { network, node, id } = cluster(['a', 'b'], {
      delay: { minMs: 1, maxMs: 50 },
      gossipLoss: 0.25,
      gossipDuplicates: 0.25,
    })
    const numbers = Array.from({ length: 200 }, (_, number) => number)
    for (const number of numbers) {
      node('a').guarded.broadcast(Uint8Array.of(number))
      node('b').guarded.send(id('a'), Uint8Array.of(number))
    }
    network.runUntil(2_000)
    const gossip = node('b').frames.map(({ frame }) => frame[0] ?? -1)
    const kinds = new Set(gossip).size
    expect(kinds).toBeGreaterThan(120)
    expect(kinds).toBeLessThan(180)
    expect(gossip.length - kinds).toBeGreaterThan(20)
    expect(gossip).not.toEqual([...gossip].sort((x, y) => x - y))
    expect(node('a').frames.map(({ frame }) => frame[0])).toEqual(numbers)
  })
})

describe('faults of the simulated network', () => {
  test('a silent failure delivers and reports nothing until it ends, and then the stream continues', () => {
    const { network, node, id } = cluster(['a', 'b', 'c'])
    node('a').guarded.send(id('b'), Uint8Array.of(1))
    network.isolate(id('b'))
    node('a').guarded.send(id('b'), Uint8Array.of(2))
    node('a').guarded.broadcast(Uint8Array.of(3))
    node('b').guarded.send(id('a'), Uint8Array.of(4))
    network.runUntil(60_000)
    expect(node('b').frames).toEqual([])
    expect(node('a').frames).toEqual([])
    expect(node('c').from(id('a'))).toEqual([Uint8Array.of(3)])
    expect(node('a').linkEvents).toEqual(['linked b', 'linked c'])
    network.healAll()
    node('a').guarded.send(id('b'), Uint8Array.of(5))
    network.runUntil(61_000)
    expect(node('b').from(id('a'))).toEqual([1, 2, 5].map((byte) => Uint8Array.of(byte)))
    expect(node('a').from(id('b'))).toEqual([Uint8Array.of(4)])
    expect(node('b').linkEvents).toHaveLength(2)
  })

  test('a fault in one direction does not affect the other', () => {
    const { network, node, id } = cluster(['a', 'b'])
    network.cutOneWay(id('a'), id('b'))
    node('a').guarded.send(id('b'), Uint8Array.of(1))
    node('b').guarded.send(id('a'), Uint8Array.of(2))
    network.runUntil(10_000)
    expect(node('b').frames).toEqual([])
    expect(node('a').from(id('b'))).toEqual([Uint8Array.of(2)])
    network.heal(id('a'), id('b'))
    network.runUntil(11_000)
    expect(node('b').from(id('a'))).toEqual([Uint8Array.of(1)])
  })

  test('a broadcast is relayed around a failed link', () => {
    const { network, node, id } = cluster(['a', 'b', 'c'])
    network.cut(id('a'), id('b'))
    node('a').guarded.broadcast(Uint8Array.of(1))
    network.runUntil(2_000)
    expect(node('b').from(id('a'))).toEqual([Uint8Array.of(1)])
  })

  test('a node that dies behind a partition is found dead when it ends', () => {
    const { network, node, id } = cluster(['a', 'b'])
    network.cut(id('a'), id('b'))
    network.kill(id('b'))
    network.runUntil(30_000)
    expect(node('a').linkEvents).toEqual(['linked b'])
    network.healAll()
    network.runUntil(30_100)
    expect(node('a').linkEvents).toEqual(['linked b', 'unlinked b', 'refused b'])
  })

  test('a node cannot be started twice without dying in between', () => {
    const { network, id } = cluster(['a'])
    expect(() => network.startEndpoint(id('a'))).toThrow('a is running already: kill it first')
  })
})
