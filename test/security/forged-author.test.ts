import nodeCrypto from 'node:crypto'
import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import { publicKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { createIdentity, nodeIdOf } from '../../cluster/libp2p/security/identity.ts'
import { HostilePeers, orderedIdentities, TOPIC } from '../support/network/hostile-peer.ts'
import { Libp2pTransports, until } from '../support/network/libp2p-transports.ts'
import { Recorder } from '../support/network/transport-recorder.ts'

// A frame belongs to its author: a relay can neither write one in another's name nor change
// one.

const transports = new Libp2pTransports()
const hostiles = new HostilePeers()
afterEach(async () => {
  await hostiles.stopAll()
  await transports.stopAll()
})

type Signed = NonNullable<RPC['messages']>[number]

/** A message in the name of `author`, signed by `signer`, whose key comes with it. */
async function signed(
  author: PrivateKey,
  signer: PrivateKey,
  key: PrivateKey,
  text: string,
): Promise<Signed> {
  const message = {
    from: peerIdFromPrivateKey(author).toMultihash().bytes,
    data: new TextEncoder().encode(text),
    seqno: crypto.getRandomValues(new Uint8Array(8)),
    topic: TOPIC,
  }
  const bytes = RPC.Message.encode(message)
  const prefix = new TextEncoder().encode('libp2p-pubsub:')
  const signature = await signer.sign(new Uint8Array([...prefix, ...bytes]))
  return {
    ...message,
    signature,
    key: publicKeyToProtobuf(key.publicKey as Parameters<typeof publicKeyToProtobuf>[0]),
  }
}

function without(field: keyof Signed, message: Signed): Signed {
  const { [field]: _, ...rest } = message
  return rest as Signed
}

/** A node, and a stranger that may tell it whatever it likes. */
async function acquainted() {
  const [low, high] = await orderedIdentities()
  const victim = await transports.start('victim', { privateKey: high })
  const heard = new Recorder(victim)
  const hostile = await hostiles.start(low)
  await hostile.dial(multiaddr(victim.addresses[0]))
  const { streamsOutbound } = hostile.services.pubsub as unknown as GossipSub
  await until('their gossipsubs have met', () => streamsOutbound.has(victim.self))
  const send = (...messages: Signed[]) => {
    streamsOutbound.get(victim.self)?.push(RPC.encode({ subscriptions: [], messages }))
  }
  return { low, high, heard, send }
}

describe('a gossip frame', () => {
  test('in the name of another than its signer is not heard, nor one that was changed', async () => {
    const { low, high, heard, send } = await acquainted()
    const other = await createIdentity()
    const honest = await signed(other, other, other, 'relayed')
    send(
      await signed(other, low, low, 'own key'),
      await signed(other, low, other, 'foreign key'),
      await signed(high, low, low, 'of the victim itself'),
      { ...(await signed(other, other, other, 'before')), data: new TextEncoder().encode('after') },
      without('signature', await signed(other, other, other, 'unsigned')),
      without('from', await signed(other, other, other, 'no author')),
    )
    // In order after the others, and so the proof that they have arrived.
    send(honest, await signed(low, low, low, 'last'))
    await until('the last is heard', () => heard.authors.has(nodeIdOf(low)))
    const texts = heard.frames.map(({ from, frame }) => [from, new TextDecoder().decode(frame)])
    expect(texts.sort()).toEqual(
      [
        [nodeIdOf(other), 'relayed'],
        [nodeIdOf(low), 'last'],
      ].sort(),
    )
  })
  test('is verified once, however many copies come, and is not lost for a false one before it', async () => {
    const { low, heard, send } = await acquainted()
    const verify = vi.spyOn(nodeCrypto, 'verify')
    const honest = await signed(low, low, low, 'true')
    const last = await signed(low, low, low, 'last')
    send({ ...honest, data: new TextEncoder().encode('false') })
    for (let copies = 0; copies < 3; copies++) send(honest)
    send(last)
    await until('the last is heard', () => heard.frames.length === 2)
    expect(heard.frames.map(({ frame }) => new TextDecoder().decode(frame))).toEqual([
      'true',
      'last',
    ])
    const messages = verify.mock.calls.map(([, , , signature]) =>
      Buffer.from(signature as Uint8Array),
    )
    expect(messages).toEqual(
      [honest, honest, last].map((one) => Buffer.from(one.signature as Uint8Array)),
    )
    verify.mockRestore()
  })
})
