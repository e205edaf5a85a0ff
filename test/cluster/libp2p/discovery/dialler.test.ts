import { getEventListeners } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Dialler } from '../../../../cluster/libp2p/discovery/dialler.ts'
import { parsePeerAddress } from '../../../../cluster/libp2p/discovery/peer-address.ts'
import { RefusedLinks } from '../../../../cluster/libp2p/discovery/refused-links.ts'
import type { Libp2pFault } from '../../../../cluster/libp2p/fault.ts'
import { LOOKUP_LATE_MS } from '../../../../cluster/libp2p/resource-limits.ts'
import { explainFault } from '../../../../src/runtime/cluster/join-problems.ts'

test('a dial that times out leaves nothing at the signal of its seed', async () => {
  // Its source signals keep an entry for each result.
  const combine = vi.spyOn(AbortSignal, 'any')
  onTestFinished(() => combine.mockRestore())
  const dial = (_address: unknown, { signal }: { signal: AbortSignal }) =>
    new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
  const faults: Libp2pFault[] = []
  const dependencies = {
    node: { peerId: 'self', dial },
    directLinks: { dial: async () => undefined },
    refusedLinks: new RefusedLinks({ has: () => false, isConnected: () => false }),
    onFault: faults.push.bind(faults),
  }
  const { signal } = new AbortController()
  const dialler = new Dialler(dependencies as never, 1)
  await dialler.dial('/ip4/127.0.0.1/tcp/1', undefined, signal, 'eager')
  expect(faults).toMatchObject([{ type: 'dial-failed', reason: 'TimeoutError' }])
  expect([combine.mock.calls.length, getEventListeners(signal, 'abort').length]).toEqual([0, 0])
})

test('a look-up that gets no answer is reported until it ends', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  let answer = (_: object): void => undefined
  const nameResolver = {
    resolveHost: () =>
      new Promise((resolve) => {
        answer = resolve
      }),
  }
  const faults: Libp2pFault[] = []
  const dependencies = { node: { peerId: 'self' }, nameResolver, onFault: faults.push.bind(faults) }
  const resolved = new Dialler(dependencies as never, 1).resolve(
    parsePeerAddress('weir-peers:4001'),
  )

  await vi.advanceTimersByTimeAsync(LOOKUP_LATE_MS)
  answer({ found: [], isComplete: true })
  await resolved
  await vi.advanceTimersByTimeAsync(LOOKUP_LATE_MS)

  expect(faults.map(explainFault)).toMatchObject([
    { isUnresolved: true, detail: expect.stringContaining('by TCP') },
  ])
})
