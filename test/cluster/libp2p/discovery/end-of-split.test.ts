import { expect, onTestFinished, test, vi } from 'vitest'
import { RedialLoop } from '../../../../cluster/libp2p/discovery/redial-loop.ts'
import { parseSeedAddress } from '../../../../cluster/libp2p/discovery/seed-address.ts'
import { Seeds, type SeedsDependencies } from '../../../../cluster/libp2p/discovery/seeds.ts'

/** How long a handshake keeps a node busy on a full machine. */
const HANDSHAKE_MS = 100

/** A node whose seed lists one linked member, and `lost` members behind a split that has lasted a minute. */
async function afterSplit(lost: number) {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  // Each member has its address as its id.
  const members = Array.from({ length: lost + 1 }, (_, at) => `/ip4/127.0.0.${at + 2}/tcp/4001`)
  const linked = new Set(members.slice(0, 1))
  let [isSplit, busyMs] = [true, 0]
  const redialLoop = new RedialLoop(expect.unreachable as () => void, undefined, () => busyMs)
  onTestFinished(() => redialLoop.stop())
  const dial = async (peer: string) => {
    if (isSplit) return { type: 'failed' }
    busyMs += HANDSHAKE_MS
    linked.add(peer)
    redialLoop.onConnected(peer)
    return { type: 'connected', peer }
  }
  const redial = (peer: string) => async () => {
    if (!linked.has(peer)) await dial(peer)
    return linked.has(peer) ? 'done' : 'retry'
  }
  for (const peer of members) redialLoop.add(peer, redial(peer), 0)
  await vi.advanceTimersByTimeAsync(60_000)
  isSplit = false
  const listedNodes: number[] = []
  const seeds = new Seeds({
    redialLoop,
    dialler: { dial, resolve: async () => ({ found: members, isComplete: true }) },
    dialKind: () => 'direct',
    isLinked: (peer: string) => linked.has(peer),
    isConnected: (peer: string) => linked.has(peer),
    peersAt: (ip: string) => [ip],
    onListing: ({ nodes }: { nodes: string[] }) => void listedNodes.push(nodes.length),
  } as unknown as SeedsDependencies)
  seeds.add(parseSeedAddress('weir-peers:4001'))
  return { linked, listedNodes }
}

test('after a split, a seed does not make a busy node open all its links at once', async () => {
  const { linked, listedNodes } = await afterSplit(30)
  await vi.advanceTimersByTimeAsync(3_000)
  expect(linked.size).toBeGreaterThan(1)
  expect(linked.size).toBeLessThan(8)
  await vi.advanceTimersByTimeAsync(90_000)
  expect(linked.size).toBe(31)
  // A listing without the members that still wait would be evidence of their death.
  expect(new Set(listedNodes)).toEqual(new Set([31]))
})

test('a seed opens a few lost links at once', async () => {
  const { linked } = await afterSplit(4)
  await vi.advanceTimersByTimeAsync(1)
  expect(linked.size).toBe(5)
})
