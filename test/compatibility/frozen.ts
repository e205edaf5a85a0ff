import { readFile } from 'node:fs/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2pNode } from '../../cluster/libp2p/libp2p-node.ts'
import { encodeFrame } from '../../cluster/libp2p/link/frame-codec.ts'
import { createIdentity, nodeIdOf } from '../../cluster/libp2p/security/identity.ts'
import { createLibp2pTransport } from '../../cluster/libp2p/transport.ts'
import type { Message } from '../../cluster/message.ts'
import { Placement } from '../../cluster/ring/placement.ts'
import { ringPointsOf } from '../../cluster/ring/ring-points.ts'
import { decodeMessage, encodeMessage } from '../../cluster/wire/message-codec.ts'
import { PROTOCOL_VERSION } from '../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { asInPreviousRelease } from '../../src/control/previous-release.ts'
import { createRuleHasher, hashHex } from '../../src/core/limiter/key-hash.ts'
import { limitsIdOf } from '../../src/core/node/allotments/held-allotment.ts'
import { type Reservation, ReservationIds } from '../../src/runtime/checks/reservation-ids.ts'
import { loadOrCreateIdentity } from '../../src/runtime/cluster/identity-file.ts'
import { limiterOf, NOW_MS, stateOf } from '../support/core/limiters.ts'
import { policyOf, ruleOf } from '../support/core/policies.ts'
import { bookOf } from '../support/in-process/book-of.ts'
import { startTestNode } from '../support/in-process/test-node.ts'

/**
 * Everything that a release freezes. The tests of compatibility and the program that writes samples
 * reach the product only through this file. When the product changes its structure, this file
 * changes and the tests stay as they are.
 */

export type { EntryWrite } from '../../cluster/entries/entry.ts'
export { KEEPALIVE } from '../../cluster/libp2p/link/frame-codec.ts'
export { GOSSIP_RPC_BYTES_MAX } from '../../cluster/libp2p/resource-limits.ts'
export type {
  Action,
  ForwardedCheck,
  ForwardedDecision,
  Lease,
  MemberRecord,
  MemberState,
  Message,
  Verdict,
} from '../../cluster/message.ts'
export { ACTIONS, MEMBER_STATES, VERDICTS } from '../../cluster/message.ts'
export type { AllotmentReport, AllotmentUpdate } from '../../cluster/regions/allotment-messages.ts'
export { OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION } from '../../cluster/wire/protocol-version.ts'
export {
  ADDRESS_BYTES_MAX,
  COST_MAX,
  COUNT_NUMBERS_MAX,
  FRAME_ACTORS_MAX,
  FRAME_BYTES_MAX,
  FRAME_CHECKS_MAX,
  FRAME_DIGESTS_MAX,
  FRAME_MEMBERS_MAX,
  HOPS_MAX,
  LEASE_MS,
  LEASE_TOKENS_MAX,
  LEVEL_NUMBERS_MAX,
  MEMBER_ADDRESSES_MAX,
  MESSAGE_RULES_MAX,
  NODE_ID_BYTES_MAX,
  NODE_NAME_BYTES_MAX,
  REFUTATION_MAX,
  RULE_LIMITS_MAX,
  RULE_NAME_BYTES_MAX,
  RULES_VERSION_BYTES_MAX,
} from '../../cluster/wire/resource-limits.ts'
export { SNAPSHOT_BYTES_MAX } from '../../cluster/wire/snapshot.ts'
export type { Counts, DigestBlock } from '../../crdt/counts.ts'
export type { NodeId } from '../../crdt/node-id.ts'
export type { Reservation } from '../../src/runtime/checks/reservation-ids.ts'
export { RateLimiterWeir } from '../../src/sdk/stores/rate-limiter-flexible.ts'
export { bookOf } from '../support/in-process/book-of.ts'
export {
  startTestNode,
  type TestNode,
  type TestNodeSettings,
} from '../support/in-process/test-node.ts'

/** The frame of a message in hexadecimal digits, for peers with this protocol version. */
export function frameOf(message: Message, version: number, sender?: NodeId): string {
  return Buffer.from(encodeMessage(message, sender, version)).toString('hex')
}

/** @throws Error if the frame is malformed. */
export function messageOf(frame: string, sender?: NodeId): Message {
  const decoded = decodeMessage(Buffer.from(frame, 'hex'), sender)
  if (decoded.type === 'message') return decoded.message
  throw new Error(`this frame is malformed: ${decoded.reason}`)
}

/** Whether a node drops the frame without counting it against its sender. */
export function isIgnored(frame: string): boolean {
  const decoded = decodeMessage(Buffer.from(frame, 'hex'), undefined)
  return decoded.type === 'malformed' && decoded.reason === 'version'
}

/** The bytes of a frame on a stream. */
export function onStream(frame: string): string {
  return Buffer.from(encodeFrame(Buffer.from(frame, 'hex'))).toString('hex')
}

/** The hash of a key, for nodes whose salt is this. Salt and hash are 16 hexadecimal digits. */
export function keyHashOf(salt: string, rule: string, key: string): string {
  return hashHex(createRuleHasher(keyOf(salt), rule).hash(key))
}

function keyOf(hash: string): { readonly hi: number; readonly lo: number } {
  return { hi: Number.parseInt(hash.slice(0, 8), 16), lo: Number.parseInt(hash.slice(8), 16) }
}

/** The points of a member on the ring, in ascending order. */
export function ringPoints(member: string): Uint32Array {
  return ringPointsOf(member as NodeId)
    .slice()
    .sort()
}

export class SampleRing {
  readonly #placement: Placement

  /** `capacities`: those of the first members. */
  constructor(members: readonly string[], capacities?: readonly number[]) {
    const ids = members as readonly NodeId[]
    const byMember = capacities && new Map(ids.map((id, at) => [id, capacities[at] ?? 1]))
    this.#placement = new Placement(ids, byMember)
  }

  /** The fingerprint of the members by which nodes notice that they disagree. */
  get view(): number {
    return this.#placement.view
  }

  /** `position`: the high word of a key's hash. */
  owner(position: number): string | undefined {
    return this.#placement.owner(position)
  }

  preferenceList(position: number, count: number): readonly string[] {
    return this.#placement.preferenceList(position, count)
  }
}

/** The frame with which a node that admitted some checks starts an anti-entropy round. */
export function digestFrame(version: number): string {
  const limiter = limiterOf([ruleOf(policyOf(60, 3_600_000, 60), policyOf(10, 1_000, 10))])
  const state = stateOf(limiter)
  for (const [index, key] of ['a', 'b', '__proto__', 'ü'].entries()) {
    state.decide(state.hash(key), index + 1, NOW_MS)
  }
  const blocks = limiter.digest(Number.POSITIVE_INFINITY, NOW_MS)
  return frameOf({ type: 'digest', round: 1, blocks, isPairwise: false }, version)
}

/** For each counter of a rules file, the number by which holders and owners compare its limits. */
export async function limitsIdsOf(
  rulesFile: string,
): Promise<(readonly [counter: string, id: number])[]> {
  const node = await startTestNode({ rules: rulesFile, keysMax: 10_000 })
  await node.close()
  return asInPreviousRelease(bookOf(node)).coreRules.map(({ name, limits }) => [
    name,
    limitsIdOf(limits),
  ])
}

/** What the id of a reservation says; undefined if nodes with this secret did not write it. */
export function readReservation(secret: Uint8Array, id: string): Reservation | undefined {
  return new ReservationIds(secret).decode(id)
}

/** Calls `onSent` for each message that a node of this process sends on a link, until the result is called. */
export async function watchLinks(
  onSent: (from: string, to: string, message: Message) => void,
): Promise<() => void> {
  const options = { listen: [], topic: 'unused', fanout: 3, gossipIntervalMs: 500, seeds: [] }
  const transport = await createLibp2pTransport(options)
  await transport.stop()
  const prototype: typeof transport = Object.getPrototypeOf(transport)
  const { send } = prototype
  prototype.send = function (to, frame) {
    onSent(this.self, to, messageOf(Buffer.from(frame).toString('hex'), this.self))
    return send.call(this, to, frame)
  }
  return () => {
    prototype.send = send
  }
}

/** Creates the file if it does not exist. */
export async function peerIdIn(identityFile: string): Promise<string> {
  return nodeIdOf(await loadOrCreateIdentity(identityFile))
}

export async function newPeerId(): Promise<string> {
  return nodeIdOf(await createIdentity())
}

/** Connects to a node as a peer does, and returns which protocols and topics the node offers. */
export async function offersOf(
  address: string,
  { secretFile, topic }: { readonly secretFile: string; readonly topic: string },
): Promise<{ readonly protocols: readonly string[]; readonly topics: readonly string[] }> {
  const peer = await createLibp2pNode({
    privateKey: await createIdentity(),
    preSharedKey: await readFile(secretFile),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    topic,
    fanout: 3,
    gossipIntervalMs: 500,
    isAllowed: () => true,
  })
  try {
    // The node may open this stream, and hangs up if that fails.
    await peer.handle(`/weir/frames/${PROTOCOL_VERSION}/${topic}`, () => undefined)
    await peer.start()
    const protocols = new Promise<readonly string[]>((resolve) => {
      peer.addEventListener('peer:identify', ({ detail }) => resolve(detail.protocols))
    })
    const topics = new Promise<readonly string[]>((resolve) => {
      peer.services.pubsub.addEventListener('subscription-change', ({ detail }) =>
        resolve(detail.subscriptions.map((subscription) => subscription.topic)),
      )
    })
    await peer.dial(multiaddr(address))
    return { protocols: await protocols, topics: await topics }
  } finally {
    await peer.stop()
  }
}
