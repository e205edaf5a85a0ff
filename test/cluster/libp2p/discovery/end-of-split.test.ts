import { expect, onTestFinished, test, vi } from 'vitest'
import type { DialKind } from '../../../../cluster/libp2p/discovery/dialler.ts'
import { RedialLoop } from '../../../../cluster/libp2p/discovery/redial-loop.ts'
import { parseSeedAddress } from '../../../../cluster/libp2p/discovery/seed-address.ts'
import { Seeds, type SeedsDependencies } from '../../../../cluster/libp2p/discovery/seeds.ts'

/** A node whose seed lists one linked member, and five members that answer again after a split. */
async function afterSplit(kind: DialKind) {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  // Each member has its address as its id.
  const members = Array.from({ length: 6 }, (_, at) => `/ip4/127.0.0.${at + 2}/tcp/4001`)
  const linked = new Set(members.slice(0, 1))
  const redialLoop = new RedialLoop(expect.unreachable as () => void)
  onTestFinished(() => redialLoop.stop())
  const dial = async (peer: string) => {
    linked.add(peer)
    return { type: 'connected', peer }
  }
  const listedNodes: number[] = []
  const seeds = new Seeds({
    redialLoop,
    dialler: { dial, resolve: async () => ({ found: members, isComplete: true }) },
    dialKind: () => kind,
    isLinked: (peer: string) => linked.has(peer),
    isConnected: (peer: string) => linked.has(peer),
    peersAt: (ip: string) => [ip],
    onListing: ({ nodes }: { nodes: string[] }) => void listedNodes.push(nodes.length),
  } as unknown as SeedsDependencies)
  seeds.add(parseSeedAddress('weir-peers:4001'))
  await vi.advanceTimersByTimeAsync(1)
  return { linked, listedNodes }
}

test('a seed ends its round without a listing when one of many lost members answers', async () => {
  const { linked, listedNodes } = await afterSplit('relink')
  expect(linked.size).toBe(2)
  await vi.advanceTimersByTimeAsync(90_000)
  expect(linked.size).toBe(6)
  // A listing without the members that still wait would be evidence of their death.
  expect(new Set(listedNodes)).toEqual(new Set([6]))
})

test('a seed opens a few lost links at once', async () => {
  expect((await afterSplit('direct')).linked.size).toBe(6)
})
