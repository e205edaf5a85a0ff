import type { NodeId } from '../../../crdt/node-id.ts'
import type { SeedListing } from '../../transport.ts'
import { MEMBERS_MAX } from '../../wire/resource-limits.ts'
import type { OnFault } from '../fault.ts'
import { SEEDS_MAX } from '../resource-limits.ts'
import type { DialKind, Dialler, DialOutcome } from './dialler.ts'
import type { MulticastDiscovery } from './multicast.ts'
import { type Answer, FAMILIES, type Family } from './name-resolver.ts'
import type { AttemptOutcome, RedialLoop } from './redial-loop.ts'
import { canResolveToOthers, formatSeedAddress, type SeedAddress } from './seed-address.ts'

type DiallableSeedAddress = Exclude<SeedAddress, { readonly type: 'multicast' }>

/** A place to look for members. */
interface Seed {
  readonly key: string
  readonly address: DiallableSeedAddress
  /** Whether its first look-up has not ended. */
  isLookupPending: boolean
  /** The IP addresses of its last complete answer, and of partial answers since then. */
  ips: readonly string[]
  /** Whether the last answer with addresses was complete. */
  isComplete: boolean
  /** The last peer found at each IP address. */
  readonly peersByIp: Map<string, NodeId>
  /** IP addresses that belong to this node itself. */
  readonly ownIps: Set<string>
  /** Those of `ips` at which a member has answered, even if it has ended since. */
  readonly memberIps: Set<string>
  /** Those of `ips` that have refused the last connection. */
  readonly refusedIps: Set<string>
  /** Whether a member has ever answered at an address of another node. */
  hasLedToMember: boolean
  /** Whether the peer that the address names has been a member. A linked one is not dialled. */
  namesMember: boolean
}

export interface SeedsDependencies {
  readonly self: NodeId
  /** The addresses that this node advertises, as multiaddrs with its id. */
  readonly ownAddresses: () => readonly string[]
  /** See `TransportListener.onSeedListing`. */
  readonly onListing: (listing: SeedListing) => boolean
  readonly dialler: Dialler
  readonly redialLoop: RedialLoop
  readonly multicast: MulticastDiscovery
  /** How to dial an address that these members announce. `addresses`: how many its seed has. */
  readonly dialKind: (members: readonly NodeId[], addresses: number) => DialKind
  readonly isLinked: (peer: NodeId) => boolean
  /** Whether there is a connection, whose link may open later. */
  readonly isConnected: (peer: NodeId) => boolean
  /** The members that announce this IP address, given as a multiaddr without its id. */
  readonly peersAt: (ip: string) => readonly NodeId[]
  /** See `DuplicateIdentity`. */
  readonly isAnsweredByOther: (dialStartMs: number) => Promise<boolean>
  readonly onFault: OnFault
}

/**
 * Finds members through the configured seeds. An address is dialled until a peer found there is
 * linked, and again when that link is lost. A name is resolved repeatedly, even while one of its
 * peers is linked. All of its addresses without a known linked peer are dialled. This finds nodes
 * that start later, and connects the parts of a cluster that started separately.
 */
export class Seeds {
  readonly #dependencies: SeedsDependencies
  readonly #seeds = new Map<string, Seed>()
  #usesMulticast = false

  constructor(dependencies: SeedsDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Also looks for members at this address, after this time. Returns false if there are too many
   * seeds.
   */
  add(address: SeedAddress, afterMs = 0): boolean {
    if (address.type === 'multicast') {
      this.#usesMulticast = true
      this.#dependencies.multicast.start()
      return true
    }
    const key = `seed ${formatSeedAddress(address)}`
    if (this.#seeds.has(key)) return true
    if (this.#seeds.size >= SEEDS_MAX) return false
    const seed: Seed = {
      key,
      address,
      isLookupPending: true,
      ips: [],
      isComplete: false,
      peersByIp: new Map(),
      ownIps: new Set(),
      memberIps: new Set(),
      refusedIps: new Set(),
      hasLedToMember: false,
      namesMember: false,
    }
    this.#seeds.set(key, seed)
    // A seed that restarts waits only `SEED_JOIN_TIMEOUT_MS` for this node.
    const isUrgent = () => ![...this.#seeds.values()].some((each) => this.#isLinked(each))
    this.#dependencies.redialLoop.add(
      key,
      (signal) => this.#dialSeed(seed, signal),
      afterMs,
      isUrgent,
    )
    return true
  }

  /** Whether the first look-up of a seed has not ended. */
  get isLookupPending(): boolean {
    return [...this.#seeds.values()].some((seed) => seed.isLookupPending)
  }

  /** See `Transport.isSeed`. */
  get includeSelf(): boolean {
    return [...this.#seeds.values()].some((seed) => seed.ips.some((ip) => this.#isOwn(seed, ip)))
  }

  /** Whether an address has neither a member nor a closed port, so a busy node may run there. */
  get hasSilentAddress(): boolean {
    return this.#seeds
      .values()
      .some((seed) => unreachedIps(seed).some((ip) => !seed.refusedIps.has(ip)))
  }

  /** Whether no seed leads to another node. Also true without seeds. */
  get leadOnlyToSelf(): boolean {
    const isOnlySelf = (seed: Seed) => {
      const others = [...seed.peersByIp.keys(), ...unreachedIps(seed)]
      return seed.isComplete && !seed.hasLedToMember && others.every((ip) => this.#isOwn(seed, ip))
    }
    return !this.#usesMulticast && [...this.#seeds.values()].every(isOnlySelf)
  }

  /** A node does not always reach an address that it advertises, for example behind NAT. */
  #isOwn({ ownIps }: Seed, ip: string): boolean {
    const { self, ownAddresses } = this.#dependencies
    return ownIps.has(ip) || ownAddresses().includes(`${ip}/p2p/${self}`)
  }

  /** See `Transport.countUnreachedSeeds`. Multicast counts as one: it has no list of addresses. */
  countUnreached(isMember: (peer: NodeId) => boolean): number {
    let count = this.#usesMulticast ? 1 : 0
    for (const seed of this.#seeds.values()) {
      const named = namedPeer(seed.address)
      seed.namesMember ||= named !== undefined && isMember(named)
      if (seed.namesMember) continue
      for (const [ip, peer] of seed.peersByIp) {
        if (!isMember(peer)) continue
        seed.memberIps.add(ip)
        seed.hasLedToMember ||= !this.#isOwn(seed, ip)
      }
      count += Math.max(seed.isComplete ? 0 : 1, unreachedIps(seed).length)
    }
    return count
  }

  /**
   * The link to this peer was lost. The same or another node may soon answer where it was found.
   */
  onLinkDown(peer: NodeId, afterMs: number): void {
    const { redialLoop } = this.#dependencies
    for (const { key, peersByIp } of this.#seeds.values()) {
      if ([...peersByIp.values()].includes(peer)) redialLoop.retry(key, afterMs)
    }
  }

  async #dialSeed(seed: Seed, signal: AbortSignal): Promise<AttemptOutcome> {
    const { address, ownIps } = seed
    const canFindMore = canResolveToOthers(address)
    if (!canFindMore && this.#isLinked(seed)) return 'done'
    const { found: resolved, isComplete } = await this.#resolve(seed)
    seed.isLookupPending = false
    if (resolved.length > 0) {
      seed.isComplete = isComplete
      seed.ips = isComplete
        ? resolved
        : [...new Set([...resolved, ...seed.ips])].slice(0, MEMBERS_MAX)
      dropOtherIps(seed.ips, seed.peersByIp)
      dropOtherIps(seed.ips, seed.memberIps)
      dropOtherIps(seed.ips, seed.refusedIps)
    }
    const silent: string[] = []
    for (const ip of shuffled(resolved)) {
      if (signal.aborted) return 'done'
      const outcome = ownIps.has(ip) ? 'self' : await this.#dial(seed, ip, signal)
      if (outcome === 'refused') seed.refusedIps.add(ip)
      else seed.refusedIps.delete(ip)
      // A split has ended. The other links may take so long that this answer of the name is outdated.
      if (outcome === 'returned' && canFindMore) return 'poll'
      // A node may run behind a firewall that refuses.
      if (outcome === 'failed' || outcome === 'refused') silent.push(ip)
    }
    if (canFindMore && isComplete && resolved.length > 0) {
      if (!signal.aborted && this.#report(seed, silent)) return 'recheck'
    }
    if (canFindMore) return this.#isLinked(seed) ? 'poll' : 'retry'
    // The addresses of a name can change. An IP address of this node stays its own.
    return resolved.length > 0 && resolved.every((ip) => ownIps.has(ip)) ? 'done' : 'retry'
  }

  /** Returns whether the name should be looked up again soon. */
  #report(seed: Seed, silent: readonly string[]): boolean {
    const { key, ips, ownIps, peersByIp } = seed
    const { self, peersAt, onListing } = this.#dependencies
    const own = ips.filter((ip) => ownIps.has(ip))
    const families = own.map(familyOf)
    const isInOwnFamily = (ip: string) => families.includes(familyOf(ip))
    return onListing({
      name: key,
      nodes: [...peersByIp.values(), ...silent.flatMap(peersAt), ...(own.length > 0 ? [self] : [])],
      silentAddresses: silent.filter(isInOwnFamily).length,
    })
  }

  #isLinked({ address, peersByIp }: Seed): boolean {
    const { isLinked } = this.#dependencies
    const peer = namedPeer(address)
    return peer === undefined ? [...peersByIp.values()].some(isLinked) : isLinked(peer)
  }

  #resolve({ address: seed, ips }: Seed): Promise<Answer<string>> {
    const { dialler } = this.#dependencies
    const expected = FAMILIES.filter((family) => ips.some((ip) => familyOf(ip) === family))
    if (seed.type === 'address') return dialler.resolve(seed.address, expected)
    return dialler.resolveService(seed.name, expected)
  }

  /** `returned`: one of many lost members has answered again. */
  async #dial(
    { address, ips, peersByIp, ownIps }: Seed,
    ip: string,
    signal: AbortSignal,
  ): Promise<DialOutcome['type'] | 'returned'> {
    const { dialler, dialKind, isConnected, isLinked, peersAt, onFault } = this.#dependencies
    const known = peersByIp.get(ip)
    if (known !== undefined && isConnected(known)) return 'connected'
    const members = peersAt(ip)
    const linked = members.find(isLinked)
    if (linked !== undefined) {
      peersByIp.set(ip, linked)
      return 'connected'
    }
    const peer = namedPeer(address)
    const kind = dialKind(members, ips.length)
    const startMs = performance.now()
    const outcome = await dialler.dial(ip, peer, signal, kind)
    if (outcome.type === 'connected') {
      peersByIp.set(ip, outcome.peer)
      return kind === 'relink' && members.includes(outcome.peer) ? 'returned' : 'connected'
    }
    if (outcome.type !== 'self') return outcome.type
    if (await this.#dependencies.isAnsweredByOther(startMs)) {
      dialler.refusedLinks.onAnswer(ip, undefined, performance.now())
      onFault({ type: 'duplicate-identity', address: ip })
    } else {
      ownIps.add(ip)
      onFault({ type: 'self-dialled', address: ip })
    }
    return 'self'
  }
}

function familyOf(ip: string): Family {
  return ip.startsWith('/ip4/') ? 4 : 6
}

function namedPeer(seed: DiallableSeedAddress): NodeId | undefined {
  return seed.type === 'address' ? seed.address.peer : undefined
}

/**
 * A name can have an IPv4 and an IPv6 address for each node, although nodes listen on one. So only
 * the family counts in which a node has answered.
 */
function unreachedIps({ ips, ownIps, memberIps }: Seed): string[] {
  const isReached = (ip: string) => ownIps.has(ip) || memberIps.has(ip)
  const families = ips.filter(isReached).map(familyOf)
  return ips.filter(
    (ip) => !isReached(ip) && (families.length === 0 || families.includes(familyOf(ip))),
  )
}

function dropOtherIps(ips: readonly string[], found: Map<string, NodeId> | Set<string>): void {
  for (const ip of found.keys()) if (!ips.includes(ip)) found.delete(ip)
}

/** Random order, so that not all nodes dial the first address of a name first. */
function shuffled<Item>(items: readonly Item[]): Item[] {
  const placed = items.map((item) => ({ item, at: Math.random() }))
  return placed.sort((a, b) => a.at - b.at).map(({ item }) => item)
}
