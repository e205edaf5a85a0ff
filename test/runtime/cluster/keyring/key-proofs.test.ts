import { setImmediate } from 'node:timers/promises'
import { pino } from 'pino'
import { expect, test } from 'vitest'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { KeyProofs } from '../../../../src/runtime/cluster/keyring/key-proofs.ts'
import { clusterKeyOf } from '../../../../src/runtime/cluster/keyring/keyring.ts'
import { QueryNetwork } from '../../../support/in-process/query-network.ts'

test('a peer stays only by its own proof of a present key', async () => {
  const network = new QueryNetwork()
  const admitted: string[] = []
  const join = (name: string, keys: readonly string[], author = name) =>
    new KeyProofs({
      queries: network.join(name),
      keys: () => keys.map((key) => clusterKeyOf(Buffer.from(key))),
      log: pino({ level: 'silent' }),
      transport: {
        self: author as NodeId,
        peersWithoutKey: () => ['both', 'old', 'copying', 'odd'] as NodeId[],
        admit: (peer, key) => admitted.push(`${peer} with ${key}`),
        disconnect: () => undefined,
      },
    })
  join('both', ['old key', 'new key'])
  join('old', ['old key'])
  // It reports what another node has answered.
  join('copying', ['new key'], 'both')
  network.joinReporting('odd', 'key proofs', { includes: true })
  const proofs = join('a', ['new key'])
  void proofs.examinePeers()
  await setImmediate()
  proofs.stop()
  expect(admitted).toEqual(['both with new key'])
})
