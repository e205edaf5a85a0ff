import { expect, onTestFinished, test, vi } from 'vitest'
import {
  GossipOverlay,
  missingConnections,
} from '../../../../cluster/libp2p/link/gossip-overlay.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'

/** Each letter is a node. */
function missing(self: string, linked: string, connected: string): string {
  const ids = (letters: string) => [...letters] as NodeId[]
  return missingConnections(self as NodeId, ids(linked), new Set(ids(connected)), 3).join('')
}

test('in a small cluster, each pair needs a connection', () => {
  expect(missing('c', 'abdefgh', 'abde')).toBe('fgh')
})

test('in a large cluster, a node needs one to the next id, and three in all', () => {
  expect(missing('c', 'abdefghi', 'abfg')).toBe('d')
  expect(missing('z', 'abdefghi', 'bfg')).toBe('a')
  expect(missing('c', 'abdefghi', 'ad')).toBe('befghi')
  expect(missing('c', 'abdefghi', 'adi')).toBe('')
})

test('a node opens connections only while it needs broadcasts', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout'] })
  const startMs = performance.now()
  const now = vi.spyOn(performance, 'now')
  onTestFinished(() => void vi.useRealTimers().restoreAllMocks())
  let isNeeded = false
  const connect = vi.fn(async () => undefined)
  new GossipOverlay({
    self: 'c' as NodeId,
    fanout: 3,
    isNeeded: () => isNeeded,
    isLate: () => false,
    linkedPeers: () => [...'abdefghi'] as NodeId[],
    connectedPeers: () => new Set(),
    connect,
  }).onLinkChange()
  now.mockReturnValue(startMs + 600_000)
  await vi.advanceTimersByTimeAsync(600_000)
  expect(connect).not.toHaveBeenCalled()
  isNeeded = true
  await vi.advanceTimersByTimeAsync(7_500)
  expect(connect).toHaveBeenCalledWith('d')
})

test.each([
  [false, 1],
  [true, 0],
])(
  'a node of a small cluster (late: %s) opens %i connections within 10 s',
  async (isLate, count) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const connected = new Set<NodeId>()
    new GossipOverlay({
      self: 'c' as NodeId,
      fanout: 3,
      isNeeded: () => true,
      isLate: () => isLate,
      linkedPeers: () => ['a' as NodeId],
      connectedPeers: () => connected,
      connect: async (peer) => connected.add(peer),
    }).onLinkChange()
    await vi.advanceTimersByTimeAsync(10_000)
    expect(connected.size).toBe(count)
  },
)
