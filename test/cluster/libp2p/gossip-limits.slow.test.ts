import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, describe, expect, test } from 'vitest'
import type { Libp2pNode } from '../../../cluster/libp2p/libp2p-node.ts'
import {
  GOSSIP_RPC_BYTES_MAX,
  IWANT_MESSAGES_MAX,
} from '../../../cluster/libp2p/resource-limits.ts'
import { nodeIdOf } from '../../../cluster/libp2p/security/identity.ts'
import { FRAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import {
  FRAMES,
  HostilePeers,
  orderedIdentities,
  TOPIC,
} from '../../support/network/hostile-peer.ts'
import { Libp2pTransports, until } from '../../support/network/libp2p-transports.ts'
import { Recorder } from '../../support/network/transport-recorder.ts'

const peers = new HostilePeers()
const transports = new Libp2pTransports()
afterEach(async () => {
  await peers.stopAll()
  await transports.stopAll()
})

const pubsubOf = (node: Libp2pNode) => node.services.pubsub as unknown as GossipSub

/** Two connected nodes. `asked` sends raw requests and records all that `node` sends to it. */
async function connectedPair() {
  const [low, high] = await orderedIdentities()
  const node = await peers.start(high)
  const asked = await peers.start(low)
  const received: RPC[] = []
  pubsubOf(asked).handleReceivedRpc = async (_from, rpc) => {
    received.push(rpc)
  }
  node.services.pubsub.subscribe(TOPIC)
  await asked.dial(multiaddr(node.services.listening.current()[0]))
  const { streamsOutbound } = pubsubOf(asked)
  await until('they have met', () => streamsOutbound.has(nodeIdOf(high)) && received.length > 0)
  const send = (rpc: Partial<RPC>) =>
    streamsOutbound
      .get(nodeIdOf(high))
      ?.push(RPC.encode({ subscriptions: [], messages: [], ...rpc }))
  return { node, send, received }
}

const control = (part: Partial<RPC.ControlMessage>): Partial<RPC> => ({
  control: { ihave: [], iwant: [], graft: [], prune: [], idontwant: [], ...part },
})
const inventedIds = (count: number) =>
  Array.from({ length: count }, (_, index) => Buffer.from(`invented message ${index}`))
const wantedIds = (received: readonly RPC[]) =>
  received.flatMap(({ control }) => control?.iwant ?? []).flatMap(({ messageIDs }) => messageIDs)

describe('a linked peer', () => {
  test('is connected anew after gossipsub has dropped it', async () => {
    const [low, high] = await orderedIdentities()
    const dropping = await transports.start('dropping', { privateKey: high })
    const recorder = new Recorder(dropping)
    const peer = await peers.start(low)
    const { streamsOutbound } = pubsubOf(peer)
    const connection = await peer.dial(multiaddr(dropping.addresses[0]))
    await connection.newStream(FRAMES)
    await until('it is linked', () => recorder.isLinked(nodeIdOf(low)) && streamsOutbound.size > 0)
    streamsOutbound.get(nodeIdOf(high))?.push(new Uint8Array(GOSSIP_RPC_BYTES_MAX + 1))
    await until('its connection is closed', () => connection.status === 'closed')
    expect(recorder.isLinked(nodeIdOf(low))).toBe(false)
  })
})

describe('gossipsub', () => {
  test('requests no more messages at once than fit into one RPC', async () => {
    const { send, received } = await connectedPair()
    send(control({ ihave: [{ topicID: TOPIC, messageIDs: inventedIds(1_000) }] }))
    await until('it has requested them', () => wantedIds(received).length > 0)
    expect(wantedIds(received)).toHaveLength(IWANT_MESSAGES_MAX)
    expect(IWANT_MESSAGES_MAX * (FRAME_BYTES_MAX + 1_024)).toBeLessThan(GOSSIP_RPC_BYTES_MAX)
  })

  test('sends no more messages at once, even if a peer requests them', async () => {
    const { node, send, received } = await connectedPair()
    for (let count = 0; count < 100; count += 1) {
      await node.services.pubsub.publish(TOPIC, new Uint8Array(FRAME_BYTES_MAX))
    }
    const { mcache } = pubsubOf(node) as unknown as {
      readonly mcache: { readonly msgs: ReadonlyMap<string, unknown> }
    }
    const ids = [...mcache.msgs.keys()].map((id) => Buffer.from(id, 'base64'))
    expect(ids).toHaveLength(100)
    send(control({ iwant: [{ messageIDs: ids }] }))
    await until('it has answered', () => received.some(({ messages }) => messages.length > 0))
    const answer = received.find(({ messages }) => messages.length > 0)
    expect(answer?.messages).toHaveLength(IWANT_MESSAGES_MAX)
  })

  test.each([
    ['announcements', { ihave: Array.from({ length: 5_001 }, () => ({ messageIDs: [] })) }],
    ['ids in an announcement', { ihave: [{ topicID: TOPIC, messageIDs: inventedIds(5_001) }] }],
    ['ids in a request', { iwant: [{ messageIDs: inventedIds(5_001) }] }],
    ['entries', { graft: Array.from({ length: 2_000 }, () => ({ topicID: TOPIC })) }],
  ])('ignores an RPC with too many %s', async (_, part) => {
    const { send, received } = await connectedPair()
    const message = { topicID: TOPIC, messageIDs: [Buffer.from('in the large RPC')] }
    const ihave = [message, ...('ihave' in part ? (part.ihave ?? []) : [])]
    send(control({ ...part, ihave }))
    send(control({ ihave: [{ topicID: TOPIC, messageIDs: [Buffer.from('in the next RPC')] }] }))
    await until('the next one is answered', () => wantedIds(received).length > 0)
    expect(wantedIds(received).map((id) => Buffer.from(id).toString())).toEqual(['in the next RPC'])
  })
})
