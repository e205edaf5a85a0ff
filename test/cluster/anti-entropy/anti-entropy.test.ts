import { describe, expect, it, test } from 'vitest'
import { AntiEntropy } from '../../../cluster/anti-entropy/anti-entropy.ts'
import {
  ANTI_ENTROPY_INTERVAL_MS,
  REPAIR_JOBS_MAX,
} from '../../../cluster/anti-entropy/resource-limits.ts'
import { ClusterMode, type CopiesWanted } from '../../../cluster/membership/cluster-mode.ts'
import { Membership } from '../../../cluster/membership/membership.ts'
import type { Message } from '../../../cluster/message.ts'
import { Outbox } from '../../../cluster/outbox.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { ReplicaSets } from '../../../cluster/replication/replica-sets.ts'
import { Load } from '../../../cluster/scheduler/load.ts'
import { WorkBudget } from '../../../cluster/scheduler/work-budget.ts'
import { decodeMessage, encodeMessage } from '../../../cluster/wire/message-codec.ts'
import { FRAME_DIGESTS_MAX } from '../../../cluster/wire/resource-limits.ts'
import { NO_COUNTS } from '../../../crdt/counts.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { check, limiterOf, liveCounts, NOW_MS, stateOf } from '../../support/core/limiters.ts'
import { memberRecord } from '../../support/core/nodes.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'

/** One token per minute, so that slices live long. */
const SLOW = ruleOf(policyOf(60, 3_600_000, 60))
const keys = Array.from({ length: 30 }, (_, index) => `key ${index}`)

const noPeers = () => []
const bits = new Uint8Array(32).fill(255)

/** The last message of a repair: it has no counts, and requests all buckets of these rules. */
function lastRepair(round: number, ...requestedRules: readonly string[]) {
  const requestedBuckets = requestedRules.map((rule) => ({ rule, bits }))
  return { type: 'repair', round, counts: NO_COUNTS, requestedBuckets, isLast: true } as const
}

type Replica = ReturnType<typeof replica>

function replica(
  name: string,
  rules: readonly Rule[] = [SLOW],
  configured: CopiesWanted = 'all',
  members: readonly string[] = [],
) {
  const limiter = limiterOf(rules, name, { numbersMax: 60, keysMax: 2_000 })
  const outbox = new Outbox()
  const id = name as NodeId
  const membership = new Membership(memberRecord(name), 500, NOW_MS, {
    mode: new ClusterMode({ copies: configured }),
  })
  for (const member of members) if (member !== name) membership.merge(memberRecord(member), NOW_MS)
  const replicaSets = new ReplicaSets(membership, 500)
  membership.updateMode(NOW_MS + 500)
  replicaSets.takeRingChanged(NOW_MS + 500)
  /** Peers that read more slowly than this node sends. */
  const congested = new Set<NodeId>()
  const withOtherRules = new Set<NodeId>()
  const dependencies = {
    membership,
    state: limiter,
    replicaSets,
    random: seededRandom(1),
    outbox,
    budget: new WorkBudget({ load: new Load(), rowCount: () => limiter.rowCount }),
    isCongested: (peer: NodeId) => congested.has(peer),
    hasOtherRules: (peer: NodeId) => withOtherRules.has(peer),
  }
  const antiEntropy = new AntiEntropy(id, dependencies, NOW_MS)
  return { id, limiter, outbox, antiEntropy, replicaSets, membership, congested, withOtherRules }
}

function admit({ limiter }: Replica, admitted: readonly string[]): void {
  for (const key of admitted) check(limiter, 1, NOW_MS, key)
}

/** The outgoing messages. Each of them must fit into a frame. */
function sent({ outbox }: Replica): Message[] {
  return outbox.takeEffects().messages.map(({ message }) => {
    expect(decodeMessage(encodeMessage(message)).type).toBe('message')
    return message
  })
}

function receive(to: Replica, from: Replica, message: Message): void {
  if (message.type === 'digest') to.antiEntropy.onDigest(from.id, message, NOW_MS)
  if (message.type === 'repair') to.antiEntropy.onRepair(from.id, message, NOW_MS)
}

/** Ticks and delivers messages until both replicas are idle. Returns the messages. */
function exchange(a: Replica, b: Replica): Message[] {
  const log: Message[] = []
  for (let idleRounds = 0; idleRounds < 3;) {
    for (const { antiEntropy } of [a, b]) antiEntropy.tick(noPeers, NOW_MS)
    const [fromA, fromB] = [sent(a), sent(b)]
    for (const message of fromA) receive(b, a, message)
    for (const message of fromB) receive(a, b, message)
    idleRounds = fromA.length + fromB.length === 0 ? idleRounds + 1 : 0
    log.push(...fromA, ...fromB)
  }
  return log
}

describe('anti-entropy', () => {
  it('makes two replicas equal when their link opens, in both directions', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    admit(a, keys.slice(0, 20))
    admit(b, keys.slice(10))
    a.antiEntropy.startSync(b.id, NOW_MS)
    expect(a.antiEntropy.isSynced(b.id)).toBe(false)
    exchange(a, b)
    expect(a.antiEntropy.isSynced(b.id)).toBe(true)
    expect(liveCounts(a.limiter, keys, NOW_MS)).toHaveLength(40)
    expect(liveCounts(b.limiter, keys, NOW_MS)).toEqual(liveCounts(a.limiter, keys, NOW_MS))
  })

  it('shows a joiner each second that a long scan goes on', () => {
    const a = replica('n1', [SLOW], 2, ['n1', 'n2', 'n3'])
    const joiner = memberRecord('n4', 'joining')
    a.membership.merge(joiner, NOW_MS)
    a.membership.onLinkUp(joiner.id, NOW_MS)
    admit(
      a,
      Array.from({ length: 1_000 }, (_, index) => `key ${index}`),
    )
    a.antiEntropy.onDigest(
      joiner.id,
      { type: 'digest', round: 1, blocks: [], isPairwise: true },
      NOW_MS,
    )
    a.antiEntropy.tick(noPeers, NOW_MS)
    expect(sent(a)).toEqual([])
    a.antiEntropy.tick(noPeers, NOW_MS + 1_000)
    expect(sent(a)).toMatchObject([{ type: 'repair', isLast: false }])
  })

  it('sends no counts if nothing differs, but still answers', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    a.antiEntropy.startSync(b.id, NOW_MS)
    const log = exchange(a, b)
    expect(log.map(({ type }) => type)).toEqual(['digest', 'repair'])
    expect(log[1]).toMatchObject({ isLast: true, counts: { blocks: [] }, requestedBuckets: [] })
    expect(a.antiEntropy.isSynced(b.id)).toBe(true)
  })

  it('repeats a digest if its answer was lost', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    admit(b, keys)
    a.antiEntropy.startSync(b.id, NOW_MS)
    const lost = sent(a)
    a.antiEntropy.tick(noPeers, NOW_MS + ANTI_ENTROPY_INTERVAL_MS - 1)
    expect(sent(a)).toEqual([])
    a.antiEntropy.tick(noPeers, NOW_MS + ANTI_ENTROPY_INTERVAL_MS)
    const again = sent(a)
    expect(again).toEqual(lost)
    for (const message of again) receive(b, a, message)
    exchange(a, b)
    expect(a.antiEntropy.isSynced(b.id)).toBe(true)
    expect(liveCounts(a.limiter, keys, NOW_MS)).toEqual(liveCounts(b.limiter, keys, NOW_MS))
  })

  it('repairs only once if the same digest arrives twice', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    admit(b, keys)
    a.antiEntropy.startSync(b.id, NOW_MS)
    const [digest] = sent(a)
    expect(digest).toBeDefined()
    if (digest === undefined) return
    for (const message of [digest, digest]) receive(b, a, message)
    const last = exchange(a, b).filter((message) => message.type === 'repair' && message.isLast)
    // The answer, and the entries that b requested in return.
    expect(last).toHaveLength(2)
  })

  it('ends: a repair causes no further repairs', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    admit(a, keys)
    admit(b, keys)
    a.antiEntropy.startSync(b.id, NOW_MS)
    b.antiEntropy.startSync(a.id, NOW_MS)
    const log = exchange(a, b)
    expect(log.filter(({ type }) => type === 'digest')).toHaveLength(2)
    expect(log.length).toBeLessThan(60)
  })

  it('uses as many frames as the rules need, and is synced after the last answer', () => {
    const rules = Array.from({ length: FRAME_DIGESTS_MAX + 5 }, (_, index) => ({
      ...SLOW,
      name: `rule-${index}`,
    }))
    const [a, b] = [replica('n1', rules), replica('n2', rules)]
    for (const { name } of rules) {
      const state = stateOf(b.limiter, name)
      state.decide(state.hash('key'), 1, NOW_MS)
    }
    a.antiEntropy.startSync(b.id, NOW_MS)
    exchange(a, b)
    expect(a.antiEntropy.isSynced(b.id)).toBe(true)
    for (const { name } of rules) {
      expect(liveCounts(a.limiter, ['key'], NOW_MS, name)).toHaveLength(1)
    }
  })
})

describe('anti-entropy with a peer that has other rules', () => {
  it.each([
    { known: 'before the sync', isKnownAtStart: true },
    { known: 'with the answer, as on a new link', isKnownAtStart: false },
  ])('syncs once more when other rules, known $known, become equal', ({ isKnownAtStart }) => {
    const [a, b] = [replica('n1', [ruleOf(policyOf(50, 1_000, 20))]), replica('n2')]
    admit(b, keys)
    if (isKnownAtStart) a.withOtherRules.add(b.id)
    a.antiEntropy.startSync(b.id, NOW_MS)
    a.withOtherRules.add(b.id)
    exchange(a, b)
    expect(exchange(a, b)).toEqual([])
    a.limiter.changeRules([SLOW], NOW_MS)
    expect(liveCounts(a.limiter, keys, NOW_MS)).toEqual([])
    a.withOtherRules.clear()
    exchange(a, b)
    expect(liveCounts(a.limiter, keys, NOW_MS)).toEqual(liveCounts(b.limiter, keys, NOW_MS))
    expect(exchange(a, b)).toEqual([])
  })

  it('syncs once more if the rules become equal before the answer arrives', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    a.withOtherRules.add(b.id)
    a.antiEntropy.startSync(b.id, NOW_MS)
    a.withOtherRules.clear()
    expect(exchange(a, b).filter(({ type }) => type === 'digest')).toHaveLength(2)
  })

  it('does not sync again with a peer whose link has closed', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    a.withOtherRules.add(b.id)
    a.antiEntropy.startSync(b.id, NOW_MS)
    exchange(a, b)
    a.antiEntropy.onLinkDown(b.id)
    a.withOtherRules.clear()
    expect(exchange(a, b)).toEqual([])
  })
})

it('a joining node gets any number of tables that it does not know', () => {
  const individualLimits = [1, 10, 100, 1_000, 10_000].map((s) => [policyOf(9, s * 1_000, 9)])
  const names = Array.from({ length: 20 }, (_, index) => `rule-${index}`)
  const rules = names.map((name) => ({ ...SLOW, name, individualLimits }))
  const a = replica('n1', rules)
  const b = replica(
    'n2',
    rules.map((rule) => ({ ...rule, individualLimits: [], acceptsLimits: true })),
  )
  a.membership.merge(memberRecord('n2', 'joining'), NOW_MS)
  a.membership.onLinkUp(b.id, NOW_MS)
  const limits = individualLimits[4] ?? []
  for (const name of names) {
    const state = a.limiter.ruleWithLimits(name, limits)
    state?.decide(state.hash('key'), 7, NOW_MS)
  }
  b.antiEntropy.startSync(a.id, NOW_MS)
  exchange(a, b)
  for (const name of names) {
    const state = b.limiter.ruleWithLimits(name, limits)
    expect(state?.decide(state.hash('key'), 0, NOW_MS)).toMatchObject({ remaining: 2 })
  }
})

test('after a change of the ring, replicas exchange counts of slices that still change', () => {
  const [a, b] = [replica('n1'), replica('n2')]
  admit(a, keys.slice(0, 20))
  admit(b, keys.slice(10))
  for (const { membership } of [a, b]) membership.merge(memberRecord('n3', 'active'), NOW_MS)
  for (const { membership } of [a, b]) membership.merge(memberRecord('n3', 'dead'), NOW_MS + 1)
  b.antiEntropy.tick(() => [a.id], NOW_MS + 501)
  expect(sent(b)).toEqual([])
  a.antiEntropy.tick(() => [b.id], NOW_MS + 501)
  exchange(a, b)
  expect(liveCounts(a.limiter, keys, NOW_MS)).toHaveLength(40)
  expect(liveCounts(b.limiter, keys, NOW_MS)).toEqual(liveCounts(a.limiter, keys, NOW_MS))
})

describe('a round of anti-entropy', () => {
  /** The peers of the rounds within this time. */
  function peersOf(node: Replica, peersAt: (round: number) => readonly string[], rounds: number) {
    const contacted: string[] = []
    for (let at = 0; at < rounds * ANTI_ENTROPY_INTERVAL_MS; at += 10) {
      const peers = peersAt(Math.floor(at / ANTI_ENTROPY_INTERVAL_MS)) as NodeId[]
      node.antiEntropy.tick(() => peers, NOW_MS + at)
      for (const outbound of node.outbox.takeEffects().messages) {
        if (outbound.type !== 'send' || outbound.message.type !== 'digest') continue
        contacted.push(outbound.to)
        node.antiEntropy.onRepair(outbound.to, lastRepair(outbound.message.round), NOW_MS + at)
      }
    }
    return contacted
  }

  it('takes place with one peer after the other, so that each of N - 1 has one in N - 1 rounds', () => {
    const peers = ['n2', 'n3', 'n4', 'n5']
    const contacted = peersOf(replica('n1'), () => peers, 40)
    expect(contacted).toHaveLength(40)
    for (let round = 0; round + 4 <= contacted.length; round++) {
      expect(new Set(contacted.slice(round, round + 4))).toEqual(new Set(peers))
    }
  })

  it('continues with the next peer if the last one is gone or a new one appears', () => {
    const contacted = peersOf(
      replica('n1'),
      (round) => (round < 2 ? ['n2', 'n3', 'n5'] : ['n2', 'n4', 'n6']),
      8,
    )
    for (let round = 2; round + 3 <= contacted.length; round++) {
      expect(new Set(contacted.slice(round, round + 3))).toEqual(new Set(['n2', 'n4', 'n6']))
    }
  })

  it('does not take place without peers', () => {
    const node = replica('n1')
    node.antiEntropy.tick(noPeers, NOW_MS + 100 * ANTI_ENTROPY_INTERVAL_MS)
    expect(sent(node)).toEqual([])
  })
})

describe('a repair', () => {
  it('is not completed by an answer of another peer', () => {
    const [a, b, c] = [replica('n1'), replica('n2'), replica('n3')]
    a.antiEntropy.startSync(b.id, NOW_MS)
    const forged = lastRepair(1)
    receive(a, c, forged)
    expect(a.antiEntropy.isSynced(b.id)).toBe(false)
    receive(a, b, forged)
    expect(a.antiEntropy.isSynced(b.id)).toBe(true)
  })

  it('is forgotten in both directions when the link is lost', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    admit(a, keys)
    a.antiEntropy.startSync(b.id, NOW_MS)
    b.antiEntropy.startSync(a.id, NOW_MS)
    for (const message of sent(b)) receive(a, b, message)
    sent(a)
    a.antiEntropy.onLinkDown(b.id)
    expect(a.antiEntropy.isSynced(b.id)).toBe(true)
    a.antiEntropy.tick(noPeers, NOW_MS)
    expect(sent(a)).toEqual([])
  })

  it('is ignored if too many are pending, and all of them take turns, one step per tick', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    admit(a, ['key 1'])
    const request = lastRepair(0, 'rule')
    for (let count = 0; count < 2 * REPAIR_JOBS_MAX; count++) receive(a, b, request)
    let repairs = 0
    for (let tick = 0; tick < 3 * REPAIR_JOBS_MAX; tick++) {
      a.antiEntropy.tick(noPeers, NOW_MS)
      const frames = sent(a)
      expect(frames.length).toBeLessThanOrEqual(2)
      repairs += frames.filter((frame) => frame.type === 'repair' && frame.isLast).length
    }
    expect(repairs).toBe(REPAIR_JOBS_MAX)
  })

  it('waits while earlier messages to the peer are not sent, and does not delay others', () => {
    const [a, b, c] = [replica('n1'), replica('n2'), replica('n3')]
    admit(a, ['key 1'])
    for (const peer of [b, c]) receive(a, peer, lastRepair(0, 'rule'))
    a.congested.add(b.id)
    const recipients = () => {
      a.antiEntropy.tick(noPeers, NOW_MS)
      return [
        ...new Set(a.outbox.takeEffects().messages.map((message) => 'to' in message && message.to)),
      ]
    }
    expect([recipients(), recipients()]).toEqual([[c.id], []])
    a.congested.clear()
    expect(recipients()).toEqual([b.id])
  })

  it('ignores requests for unknown rules', () => {
    const [a, b] = [replica('n1'), replica('n2')]
    admit(a, keys)
    receive(a, b, lastRepair(0, '__proto__', 'other'))
    a.antiEntropy.tick(noPeers, NOW_MS)
    expect(sent(a)).toMatchObject([{ isLast: true, counts: { blocks: [] } }])
  })
})

describe('anti-entropy with two replicas per key on five nodes', () => {
  const members = ['n1', 'n2', 'n3', 'n4', 'n5']
  const pair = () => members.slice(0, 2).map((name) => replica(name, [SLOW], 2, members))

  it('exchanges keys that both replicate, and entries of one node for keys that the other replicates', () => {
    const [a, b] = pair() as [Replica, Replica]
    admit(a, keys)
    admit(b, keys)
    a.antiEntropy.startSync(b.id, NOW_MS)
    exchange(a, b)
    const replicasOf = (key: string) => a.replicaSets.replicas(stateOf(a.limiter).hash(key).hi)
    const tokensAt = ({ limiter }: Replica, key: string) =>
      liveCounts(limiter, [key], NOW_MS).length
    for (const key of keys) {
      expect(tokensAt(a, key)).toBe(replicasOf(key).includes(a.id) ? 2 : 1)
      expect(tokensAt(b, key)).toBe(replicasOf(key).includes(b.id) ? 2 : 1)
    }
    expect(keys.some((key) => !replicasOf(key).includes(a.id))).toBe(true)
  })

  it('finds no further differences, although the two nodes store different keys', () => {
    const [a, b] = pair() as [Replica, Replica]
    admit(a, keys)
    admit(b, keys)
    a.antiEntropy.startSync(b.id, NOW_MS)
    exchange(a, b)
    b.antiEntropy.startSync(a.id, NOW_MS)
    expect(exchange(a, b).map(({ type }) => type)).toEqual(['digest', 'repair'])
    expect(b.antiEntropy.isSynced(a.id)).toBe(true)
  })

  it('answers only once if the same digest arrives twice', () => {
    const [a, b] = pair() as [Replica, Replica]
    a.antiEntropy.startSync(b.id, NOW_MS)
    a.antiEntropy.tick(noPeers, NOW_MS)
    const digests = sent(a)
    expect(digests.map(({ type }) => type)).toEqual(['digest'])
    for (const message of [...digests, ...digests]) receive(b, a, message)
    expect(exchange(a, b).map(({ type }) => type)).toEqual(['repair'])
  })

  it('is not synced before it has sent its digests, and is synced when the link is lost', () => {
    const [a, b] = pair() as [Replica, Replica]
    a.antiEntropy.startSync(b.id, NOW_MS)
    expect(a.antiEntropy.isSynced(b.id)).toBe(false)
    a.antiEntropy.onLinkDown(b.id)
    expect(a.antiEntropy.isSynced(b.id)).toBe(true)
    a.antiEntropy.tick(noPeers, NOW_MS)
    expect(sent(a)).toEqual([])
  })
})
