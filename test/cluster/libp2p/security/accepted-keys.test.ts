import { afterEach, describe, expect, test } from 'vitest'
import { generatePreSharedKey } from '../../../../cluster/libp2p/security/pre-shared-key.ts'
import { Libp2pTransports, until } from '../../../support/network/libp2p-transports.ts'
import { Recorder } from '../../../support/network/transport-recorder.ts'

const [OLD, NEW] = [generatePreSharedKey(), generatePreSharedKey()]
const transports = new Libp2pTransports()
afterEach(() => transports.stopAll())

describe('a link', () => {
  async function start(name: string, preSharedKey: Uint8Array, ...acceptedKeys: Uint8Array[]) {
    const transport = await transports.start(name, { preSharedKey, acceptedKeys })
    return { transport, heard: new Recorder(transport) }
  }
  type Node = Awaited<ReturnType<typeof start>>
  const dial = (from: Node, { transport }: Node) =>
    from.transport.addPeer(transport.self, transport.addresses)

  test('opens with each accepted key, and with no removed one', async () => {
    const [a, old, both] = await Promise.all([
      start('a', NEW, OLD),
      start('old', OLD),
      start('both', NEW, OLD),
    ])
    for (const peer of [old, both]) dial(peer, a)
    await until('both are linked', () =>
      [old, both].every(({ transport }) => a.heard.isLinked(transport.self)),
    )
    expect(a.transport.peersWithoutKey()).toEqual([])

    a.transport.replaceKeys([NEW])
    expect(a.transport.peersWithoutKey()).toEqual([old.transport.self])
    // On a busy machine, an earlier dial may have timed out.
    transports.faults('old').length = 0
    a.transport.disconnect(old.transport.self, 'its key was removed')
    await until('it is refused', () =>
      transports.faults('old').some(({ type }) => type === 'dial-failed'),
    )
    expect(a.heard.isLinked(old.transport.self)).toBe(false)
    expect(a.heard.isLinked(both.transport.self)).toBe(true)
  })
})
