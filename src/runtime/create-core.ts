import { randomInt } from 'node:crypto'
import type { Libp2pTransport } from '../../cluster/libp2p/transport.ts'
import { CLOCK_AHEAD_MS_MAX, START_AHEAD_MS_MAX } from '../../cluster/membership/clock-offsets.ts'
import { seededRandom } from '../../cluster/random.ts'
import { FORWARD_TIMEOUT_MS_MAX } from '../../cluster/routing/resource-limits.ts'
import { FANOUT, FORGET_AFTER_MS, GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import type { Transport } from '../../cluster/transport.ts'
import { ADDRESS_BYTES_MAX } from '../../cluster/wire/resource-limits.ts'
import {
  INCARNATION_RANDOM_BITS,
  incarnationAt,
  type NodeId,
  startOfIncarnation,
} from '../../crdt/node-id.ts'
import { type ClusterSettings, joinsCluster } from '../base/options/cluster-settings.ts'
import { withInternalRules } from '../core/limiter/adjustments/settlement.ts'
import type { KeyHash, KeyListener } from '../core/limiter/key-hash.ts'
import { Node } from '../core/node/node.ts'
import type { RuleBook } from '../rules/book/rule-book.ts'
import { calendarNamed, calendarNames } from '../rules/values/calendar.ts'
import { describeNode } from './cluster/node-description.ts'

interface CoreNodeOptions {
  readonly name: string
  readonly book: RuleBook
  readonly transport: (Transport & Pick<Libp2pTransport, 'addresses'>) | undefined
  readonly cluster: ClusterSettings
  readonly hashKey: KeyHash
  readonly onKey?: KeyListener | undefined
  readonly keysMax: number
  /** Whether the node is one of several workers of a host. */
  readonly isWorker?: boolean | undefined
}

/** Creates the state machine of a node, with a new incarnation. `formerIncarnation`: of the last run in this process. */
export function createCoreNode(
  options: CoreNodeOptions,
  nowMs: number,
  formerIncarnation = 0,
): Node {
  const { name, book, transport, cluster, hashKey, keysMax } = options
  const { gossipIntervalMs = GOSSIP_INTERVAL_MS, fanout = FANOUT } = cluster
  const { zone = options.isWorker ? hostOf(name) : undefined } = cluster
  const described = { ...cluster, ...(zone && { zone }) }
  return new Node(
    {
      self: {
        id: transport?.self ?? (name as NodeId),
        name,
        incarnation: nextIncarnation(formerIncarnation, nowMs),
        refutation: 0,
        state: 'joining',
        addresses: (transport?.addresses ?? []).map(assertAddressLength),
      },
      rules: withInternalRules(book.coreRules),
      hashKey,
      onKey: options.onKey,
      keysMax,
      gossipIntervalMs,
      forwardTimeoutMs: cluster.forwardTimeoutMs ?? FORWARD_TIMEOUT_MS_MAX,
      forgetAfterMs: cluster.forgetAfterMs ?? FORGET_AFTER_MS,
      ignoreEvidence: cluster.ignoreEvidence,
      seedsListAllNodes: cluster.seedsListAllNodes,
      entriesWaitMs: cluster.limitsWaitMs,
      ...(transport && {
        description: describeNode(book.version, described, { gossipIntervalMs, fanout }, hashKey),
      }),
      joinsCluster: joinsCluster(cluster),
      allowedPeers: cluster.allowPeers?.length
        ? new Set(cluster.allowPeers as NodeId[])
        : undefined,
      copies: cluster.copies,
      createCalendar: calendarNamed,
      calendarNames,
      isCongested: (peer) => transport?.isCongested?.(peer) === true,
      // A sibling has counts, however busy it is. So the node does not give up its search.
      isLookupPending: () =>
        transport?.isLookupPending === true || cluster.hasSiblings?.() === true,
      isSeed: () => transport?.isSeed === true,
      countUnreachedSeeds: transport?.countUnreachedSeeds?.bind(transport),
      listRefusedLinks: transport?.listRefusedLinks?.bind(transport),
      isSibling: (other) => options.isWorker === true && hostOf(other) === hostOf(name),
    },
    seededRandom(randomInt(2 ** 32)),
    nowMs,
  )
}

function assertAddressLength(address: string): string {
  const bytes = Buffer.byteLength(address)
  if (bytes <= ADDRESS_BYTES_MAX) return address
  throw new Error(
    `address ${address} has ${bytes} bytes, and peers accept at most ${ADDRESS_BYTES_MAX}: advertise a shorter name or an IP address`,
  )
}

/** Peers may have taken a former start that lies a little in the future, and would refuse an earlier one. */
function nextIncarnation(former: number, nowMs: number): number {
  const afterMs = startOfIncarnation(former) + 1
  const mayBeKnown = afterMs <= nowMs + START_AHEAD_MS_MAX + CLOCK_AHEAD_MS_MAX
  const startMs = mayBeKnown ? Math.max(nowMs, afterMs) : nowMs
  return incarnationAt(startMs, randomInt(2 ** INCARNATION_RANDOM_BITS))
}

/** Whether the ring has a member besides this node and the other workers of its host. */
export function hasPeerElsewhere({ replica: { membership } }: Node, isWorker = false): boolean {
  const { id: self, name } = membership.self
  const isSibling = (id: NodeId) =>
    isWorker && hostOf(membership.record(id)?.name ?? '') === hostOf(name)
  return membership.placement.members.some((id) => id !== self && !isSibling(id))
}

/** Workers have the name of their host, and a number. */
function hostOf(workerName: string): string {
  return workerName.replace(/-\d+$/, '')
}
