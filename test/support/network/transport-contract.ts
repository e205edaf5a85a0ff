import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import type { Transport } from '../../../cluster/transport.ts'
import { FRAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { Recorder } from './transport-recorder.ts'

/** A network of the adapter under test, in which nodes are known by short names. */
export interface TransportHarness {
  /** Starts a node. Under the same name it comes back as the same node at the same address. */
  start(name: string): Promise<StartedTransport>
  /** Ends the node's process as abruptly as the adapter can. */
  kill(name: string): Promise<void>
  /**
   * Lets time pass until the condition holds; throws when it does not within the adapter's
   * patience.
   */
  until(what: string, condition: () => boolean): Promise<void>
  /** Lets so much time pass that whatever is on its way has arrived. */
  settle(): Promise<void>
  stop(): Promise<void>
}

export interface StartedTransport {
  readonly transport: Transport
  readonly addresses: readonly string[]
}

interface Station extends StartedTransport {
  readonly id: NodeId
  readonly heard: Recorder
}

/** What every adapter of the Transport port must do. */
export function transportContract(
  name: string,
  makeHarness: () => Promise<TransportHarness>,
): void {
  describe(`${name} keeps the transport contract`, () => {
    let harness: TransportHarness

    beforeEach(async () => {
      harness = await makeHarness()
    })

    afterEach(async () => {
      await harness.stop()
    })

    const stage: Stage = {
      until: (what, condition) => harness.until(what, condition),
      settle: () => harness.settle(),
      kill: (nodeName) => harness.kill(nodeName),
      async start(nodeName) {
        const { transport, addresses } = await harness.start(nodeName)
        const heard = new Recorder(transport)
        return { transport: heard.guarded, addresses, id: transport.self, heard }
      },
      async linkedPair() {
        const a = await stage.start('a')
        const b = await stage.start('b')
        a.transport.addPeer(b.id, b.addresses)
        await stage.untilLinked(a, b)
        return [a, b]
      },
      untilLinked: (a, b) =>
        stage.until('both ends are linked', () => a.heard.isLinked(b.id) && b.heard.isLinked(a.id)),
    }
    delivery(stage)
    links(stage)
    knowledge(stage)
  })
}

interface Stage extends Pick<TransportHarness, 'until' | 'settle' | 'kill'> {
  start(name: string): Promise<Station>
  linkedPair(): Promise<[Station, Station]>
  untilLinked(a: Station, b: Station): Promise<void>
}

function delivery({ until, start, linkedPair, untilLinked }: Stage): void {
  test('frames arrive whole and in order, in both directions, under their author', async () => {
    const [a, b] = await linkedPair()
    const sizes = [0, 1, 5, FRAME_BYTES_MAX, 1_000, 3, 40_000, FRAME_BYTES_MAX, 2]
    const frames = sizes.map((size, index) => new Uint8Array(size).fill(index + 1))
    for (const frame of frames) {
      expect(a.transport.send(b.id, frame)).toBe(true)
      expect(b.transport.send(a.id, frame)).toBe(true)
    }
    await until(
      'all frames have arrived',
      () => a.heard.from(b.id).length >= sizes.length && b.heard.from(a.id).length >= sizes.length,
    )
    expect(b.heard.from(a.id).map(contents)).toEqual(frames.map(contents))
    expect(a.heard.from(b.id).map(contents)).toEqual(frames.map(contents))
    expect(a.heard.frames).toHaveLength(sizes.length)
  })

  test('a thousand frames of many turns arrive in order', async () => {
    const [a, b] = await linkedPair()
    for (let number = 0; number < 1_000; number++) {
      a.transport.send(b.id, numbered(number))
      if (number % 100 === 99) await until('a turn has passed', () => true)
    }
    await until('all frames have arrived', () => b.heard.frames.length >= 1_000)
    expect(b.heard.from(a.id).map(numberOf)).toEqual(Array.from({ length: 1_000 }, (_, i) => i))
  })

  test('the sender may reuse its buffer at once', async () => {
    const [a, b] = await linkedPair()
    const buffer = Uint8Array.of(1, 2, 3)
    a.transport.send(b.id, buffer)
    buffer.fill(9)
    await until('the frame has arrived', () => b.heard.frames.length === 1)
    expect(b.heard.from(a.id)).toEqual([Uint8Array.of(1, 2, 3)])
  })

  test('sending to somebody without a link returns false', async () => {
    const a = await start('a')
    const b = await start('b')
    expect(a.transport.send(b.id, Uint8Array.of(1))).toBe(false)
    expect(a.transport.send('nobody' as NodeId, Uint8Array.of(1))).toBe(false)
    expect(a.transport.send(a.id, Uint8Array.of(1))).toBe(false)
  })

  test('a broadcast reaches all others under its author, and never its author', async () => {
    const stations = await Promise.all(['a', 'b', 'c'].map(start))
    const [a, b, c] = stations as [Station, Station, Station]
    // In a row: what a says must be relayed by b to reach c, and is still a's.
    a.transport.addPeer(b.id, b.addresses)
    b.transport.addPeer(c.id, c.addresses)
    await untilLinked(a, b)
    await untilLinked(b, c)
    let round = 0
    await until('everybody has heard everybody else', () => {
      // A broadcast may vanish: repeat it.
      round += 1
      for (const { transport, id } of stations) transport.broadcast(spoken(id, round))
      return stations.every(({ heard }) => heard.authors.size === 2)
    })
    for (const { heard, id } of stations) {
      expect(heard.authors).not.toContain(id)
      for (const { from, frame } of heard.frames) expect(speakerOf(frame)).toBe(from)
    }
  })
}

function links({ until, settle, kill, start, linkedPair, untilLinked }: Stage): void {
  test('linked is told once at each end, although both dial', async () => {
    const a = await start('a')
    const b = await start('b')
    a.transport.addPeer(b.id, b.addresses)
    b.transport.addPeer(a.id, a.addresses)
    a.transport.addPeer(b.id, b.addresses)
    await untilLinked(a, b)
    await settle()
    expect(a.heard.linkEvents).toEqual([`linked ${b.id}`])
    expect(b.heard.linkEvents).toEqual([`linked ${a.id}`])
  })

  test('knowing oneself is nothing', async () => {
    const a = await start('a')
    a.transport.addPeer(a.id, a.addresses)
    await settle()
    expect(a.heard.linkEvents).toEqual([])
  })

  test('a killed peer is unlinked once, then refused', async () => {
    const [a, b] = await linkedPair()
    await kill('b')
    await until('a knows', () => a.heard.linkEvents.includes(`refused ${b.id}`))
    expect(a.heard.linkEvents.slice(0, 3)).toEqual([
      `linked ${b.id}`,
      `unlinked ${b.id}`,
      `refused ${b.id}`,
    ])
    expect(a.transport.send(b.id, Uint8Array.of(1))).toBe(false)
  })

  test('a peer that comes back is linked again, and nothing from before is repeated', async () => {
    const [a, b] = await linkedPair()
    await kill('b')
    await until('a knows', () => a.heard.linkEvents.includes(`unlinked ${b.id}`))
    const again = await start('b')
    await untilLinked(a, again)
    a.transport.send(again.id, Uint8Array.of(2))
    again.transport.send(a.id, Uint8Array.of(3))
    await until('both have heard', () => again.heard.frames.length > 0 && a.heard.frames.length > 0)
    expect(again.heard.from(a.id)).toEqual([Uint8Array.of(2)])
    expect(a.heard.from(b.id)).toEqual([Uint8Array.of(3)])
  })

  test('a peer is linked once it starts, however long it was known before', async () => {
    const [a, b] = await linkedPair()
    await kill('b')
    const times = (event: string) => a.heard.linkEvents.filter((seen) => seen === event).length
    await until('a was refused twice', () => times(`refused ${b.id}`) >= 2)
    await untilLinked(a, await start('b'))
    expect(times(`linked ${b.id}`)).toBe(2)
  })
}

function knowledge({ until, settle, kill, start, linkedPair, untilLinked }: Stage): void {
  test('a forgotten peer is unlinked at both ends, and not dialled again', async () => {
    const [a, b] = await linkedPair()
    a.transport.removePeer(b.id)
    expect(a.transport.send(b.id, Uint8Array.of(1))).toBe(false)
    await until('both ends know', () => !a.heard.isLinked(b.id) && !b.heard.isLinked(a.id))
    await settle()
    expect(a.heard.linkEvents).toEqual([`linked ${b.id}`, `unlinked ${b.id}`])
    expect(b.heard.linkEvents).toEqual([`linked ${a.id}`, `unlinked ${a.id}`])
  })

  test('a forgotten peer can be known again', async () => {
    const [a, b] = await linkedPair()
    a.transport.removePeer(b.id)
    await until('a knows', () => !a.heard.isLinked(b.id))
    a.transport.addPeer(b.id, b.addresses)
    await untilLinked(a, b)
  })

  test('mentioning a dead peer again and again does not hurry its dialling', async () => {
    const [a, b] = await linkedPair()
    await kill('b')
    const refusals = () => a.heard.linkEvents.filter((seen) => seen === `refused ${b.id}`).length
    let mentions = 0
    await until('a was refused three times', () => {
      a.transport.addPeer(b.id, b.addresses)
      mentions += 1
      return refusals() >= 3
    })
    expect(mentions).toBeGreaterThan(50)
  })

  test('later addresses replace earlier ones', async () => {
    const a = await start('a')
    const b = await start('b')
    const c = await start('c')
    // At c's address somebody else answers than b.
    a.transport.addPeer(b.id, c.addresses)
    await settle()
    expect(a.heard.linkEvents).toEqual([])
    a.transport.addPeer(b.id, b.addresses)
    await untilLinked(a, b)
  })
}

/** Comparing the bytes one by one takes a second. */
function contents(frame: Uint8Array): string {
  return `${frame.byteLength} bytes, each one of ${[...new Set(frame)]}`
}

function numbered(number: number): Uint8Array {
  const frame = new Uint8Array(4)
  new DataView(frame.buffer).setUint32(0, number)
  return frame
}

function numberOf(frame: Uint8Array): number {
  return new DataView(frame.buffer, frame.byteOffset).getUint32(0)
}

function spoken(id: NodeId, round: number): Uint8Array {
  return new TextEncoder().encode(`${id} ${round}`)
}

function speakerOf(frame: Uint8Array): string {
  return new TextDecoder().decode(frame).split(' ')[0] ?? ''
}
