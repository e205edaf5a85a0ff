import { setTimeout as sleep } from 'node:timers/promises'
import { vi } from 'vitest'
import { SilentPeers } from '../../../cluster/libp2p/link/silent-peers.ts'
import { Libp2pTransports, until } from '../../support/network/libp2p-transports.ts'
import {
  type TransportHarness,
  transportContract,
} from '../../support/network/transport-contract.ts'

/** Longer than the first delays of the redial loop. */
const SETTLE_MS = 300

function libp2pHarness(): Promise<TransportHarness> {
  const transports = new Libp2pTransports()
  const listening = new Map<string, string>()
  // The stations send no heartbeats, and none may count as silent.
  const isSilent = vi.spyOn(SilentPeers.prototype, 'isSilent').mockReturnValue(false)
  return Promise.resolve({
    async start(name) {
      const listen = listening.get(name) ?? '/ip4/127.0.0.1/tcp/0'
      const transport = await transports.start(name, { listen: [listen] })
      const { addresses } = transport
      listening.set(name, addresses[0]?.split('/p2p/')[0] ?? '')
      return { transport, addresses }
    },
    kill: (name) => transports.stop(name),
    until,
    settle: () => sleep(SETTLE_MS),
    stop: () => transports.stopAll().finally(() => isSilent.mockRestore()),
  } satisfies TransportHarness)
}

transportContract('libp2p', libp2pHarness)
