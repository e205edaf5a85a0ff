import { ABSENCE_INTERVAL_MS } from '../../../cluster/membership/membership-sync.ts'
import { limitFraction, partitionLimit } from '../../../cluster/partition/partition-policy.ts'
import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Violation } from '../../../sim/checkers/oracle.ts'
import { randomStream } from '../../../sim/engine/seeded-values.ts'
import { START_MS } from '../../../sim/engine/simulation.ts'
import { PATIENCE_MS } from '../../../sim/studies/fleet/customers.ts'
import { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { URGENT_COMPACTION_AFTER_MS } from '../../../src/core/node/compactor.ts'
import { Accounts, PLAN } from './accounts.ts'
import { DormantAccounts } from './dormant-accounts.ts'
import { DNS_MODES, Platform } from './platform.ts'
import { podsMinOf, type Scarcity, scarceFleetOptions } from './scarcity.ts'
import { TRIAL, Trials } from './trials.ts'

export const API: Rule = {
  name: 'api',
  limits: [{ rate: { count: 10, periodMs: 1_000 }, burst: 10 }],
}
const STEPS = 6
/** The load of the oracle. On a scarce day, a few pods with CPU limits have to answer it. */
const LOADS = {
  instant: { accounts: 200, trialMs: 500 },
  scarce: { accounts: 20, trialMs: 3_000 },
} as const
/** Before a fault, the accounts pause for this time beyond the last check of a trial. */
const QUIET_MS = 500
/** The numbers of docs/internals/proofs.md. */
export const INVARIANTS = { overshoot: 1, refusals: 2, shares: 14 } as const

export interface PlayedDay {
  readonly steps: readonly string[]
  /** At most the first one. */
  readonly violations: readonly Violation[]
  /** Whether counts of former pods have become summaries. */
  readonly hasSummaries: boolean
  /** The most pods that were ready at the start or after a step. */
  readonly mostPods: number
  /** The checks of accounts that did not wait for their owner. */
  readonly admittedAtOnce: number
}

/**
 * Plays a random day of a fleet: pods with new identities come and go, fail, and are split.
 * `overshoot`: that of all rules, in tokens.
 */
export function playDay(
  seed: number,
  podsMax: number,
  overshoot = 0,
  scarcity?: Scarcity,
): PlayedDay {
  return new Day(seed, podsMax, overshoot, scarcity).play()
}

/** A third of the seeds have one. It may be smaller or larger than the number of pods. */
export function drawOvershoot(seed: number): number {
  return seed % 3 === 0 ? 1 + randomStream(seed, 'overshoot').nextInt(20) : 0
}

class Day {
  readonly #random: Random
  readonly #podsMax: number
  readonly #podsMin: number
  readonly #load: (typeof LOADS)[keyof typeof LOADS]
  readonly #fleet: Fleet
  readonly #platform: Platform
  readonly #accounts: Accounts
  /** Only with `overshoot`. */
  readonly #trials: Trials | undefined
  /** Only with scarcity. */
  readonly #dormant: DormantAccounts | undefined
  readonly #steps: string[] = []
  readonly #violations: Violation[] = []

  constructor(seed: number, podsMax: number, overshoot: number, scarcity: Scarcity | undefined) {
    this.#random = randomStream(seed, 'day')
    this.#podsMax = Math.min(podsMax, this.#pick([6, 12, 20, 30, 60]))
    this.#podsMin = scarcity ? podsMinOf(scarcity) : 1
    this.#load = scarcity ? LOADS.scarce : LOADS.instant
    const pods = this.#between(3, this.#podsMax)
    const withOvershoot = (rule: Rule): Rule => ({
      ...rule,
      overshoot: { tokens: overshoot },
      ...(rule !== API && { hasNoHeaders: true }),
    })
    const [rule, ...otherRules] =
      overshoot > 0 ? [API, PLAN, TRIAL].map(withOvershoot) : [API, PLAN]
    const demand = { rule: rule as Rule, cost: 1, allowedPerS: 10, checksPerS: 20 }
    this.#fleet = new Fleet({
      seed,
      pods,
      ...demand,
      otherRules,
      zones: 3,
      // Each account has a row for each of its owners, until these become a summary.
      keysMax: 16_384,
      // As early as in a table that runs out of room.
      compactAfterMs: URGENT_COMPACTION_AFTER_MS,
      ...(scarcity ? scarceFleetOptions(scarcity, demand.rule) : { isInstant: true }),
    })
    this.#platform = new Platform(this.#fleet.world)
    if (scarcity) this.#dormant = new DormantAccounts(this.#fleet.world, scarcity.dormantAccounts)
    this.#accounts = new Accounts(
      this.#fleet,
      overshoot,
      this.#load.accounts,
      scarcity !== undefined,
    )
    if (overshoot > 0)
      this.#trials = new Trials(
        this.#fleet,
        overshoot,
        this.#load.trialMs,
        () => this.#accounts.isPaused,
      )
    this.#steps.push(`start ${pods}`)
  }

  play(): PlayedDay {
    const { world, ready } = this.#fleet
    const kinds = [
      this.#change,
      this.#change,
      this.#change,
      this.#kill,
      this.#loseZone,
      this.#split,
    ]
    world.runFor(4_000)
    let mostPods = ready.length
    for (let step = 0; step < STEPS && this.#violations.length === 0; step++) {
      ;(ready.length < 5 ? this.#change : this.#pick(kinds)).call(this)
      mostPods = Math.max(mostPods, ready.length)
      this.#judgeStep()
    }
    const hasSummaries = ready.some((id) => world.host(id).node.limiter.actors.hasSummaries)
    // On a scarce day, the pod would be killed before its links return.
    if (this.#violations.length === 0 && ready.length > 1 && this.#load === LOADS.instant) {
      this.#leaveWithStalledLinks()
      this.#judgeStep()
    }
    const { admittedAtOnce } = this.#accounts
    const violations = this.#violations.slice(0, 1)
    return { steps: this.#steps, violations, hasSummaries, mostPods, admittedAtOnce }
  }

  #judgeStep(): void {
    this.#expectExact()
    const difference = this.#accounts.findDifference() ?? this.#dormant?.findDifference()
    if (difference)
      this.#expect(false, difference.isLost ? 'overshoot' : 'refusals', difference.text)
    if (this.#trials?.excess) this.#expect(false, 'overshoot', this.#trials.excess)
  }

  /** The links of a pod stall after its hand-over, so it admits its last checks itself. They must count. */
  #leaveWithStalledLinks(): void {
    const { world, ready } = this.#fleet
    const pod = this.#pick(ready)
    this.#steps.push(`stall ${pod} while it leaves`)
    this.#pauseAccounts()
    this.#fleet.drain([pod])
    world.leave(pod, 2_000)
    world.runFor(1_950)
    this.#platform.split([pod])
    this.#accounts.useAtCutOff(pod)
    world.runFor(700)
    this.#platform.heal()
    this.#fleet.awaitEnd([pod])
  }

  /** An orderly change. The next step may begin before, during or after the compaction. */
  #change(podsMin = 1): void {
    const scale = () => this.#scale(() => this.#fleet.ready, podsMin)
    const { failed, honestRefused } = this.#fleet.measure(scale, this.#between(0, 13_000))
    this.#expect(
      failed + honestRefused === 0,
      'refusals',
      `of all checks, ${failed} fail and ${honestRefused} are wrongly refused`,
    )
  }

  #scale(side: () => readonly NodeId[], podsMin: number): void {
    const fleet = this.#fleet
    const old = this.#shuffled(side())
    const room = Math.max(1, this.#podsMax - fleet.ready.length)
    const kind = this.#pick(['out', 'in', 'deploy', 'blue-green'] as const)
    if (kind === 'out') fleet.add(this.#between(1, room), old)
    else if (kind === 'in')
      fleet.remove(
        old.slice(this.#between(Math.max(podsMin, this.#podsMin), Math.ceil(old.length / 2))),
      )
    else {
      const step = Math.ceil(old.length / (kind === 'deploy' || old.length > 30 ? 4 : 1))
      while (old.length > 0) {
        const replaced = old.splice(0, step)
        fleet.add(replaced.length, side())
        fleet.remove(replaced)
      }
    }
    this.#steps.push(`${kind} to ${side().length}`)
  }

  #kill(): void {
    const pods = this.#shuffled(this.#fleet.ready).slice(0, this.#between(1, 2))
    this.#steps.push(`kill ${pods}`)
    const endMs = this.#vanish(pods, true) + 15_000
    this.#fleet.add(pods.length)
    // With little processor time, the new pods may only just have become ready.
    this.#fleet.world.runFor(Math.max(PATIENCE_MS, endMs - this.#fleet.world.nowMs))
    this.#platform.lingering.clear()
  }

  #loseZone(): void {
    const { world, ready } = this.#fleet
    const zoneOf = (id: NodeId) => world.host(id).node.replica.peerMetadata.own?.zone
    const zone = zoneOf(this.#pick(ready))
    const pods = ready.filter((id) => zoneOf(id) === zone)
    if (2 * pods.length >= ready.length) return
    this.#steps.push(`lose ${pods}`)
    world.runFor(11_000)
    this.#vanish(pods, false)
    world.runFor(14_000)
    this.#accounts.isPaused = false
    const started = world.nodeIds.length
    this.#change(2)
    for (const id of ready) {
      const { reached, members } = this.#reach(id)
      this.#expect(
        members - reached === pods.length,
        'shares',
        `${id} misses ${members - reached} pods`,
      )
    }
    world.runFor(11_000)
    if (world.nodeIds.length > started) for (const id of ready) this.#expectFairShare(id, 1)
    this.#platform.lingering.clear()
    world.runFor(15_000)
  }

  /** Returns when the pods have ended. */
  #vanish(pods: readonly NodeId[], closesLinks: boolean): number {
    this.#pauseAccounts()
    this.#fleet.drain(pods)
    for (const id of pods) this.#accounts.beforeKill(id)
    for (const id of pods) this.#platform.vanish(id, closesLinks)
    return this.#fleet.world.nowMs
  }

  #split(): void {
    const { world, ready } = this.#fleet
    const platform = this.#platform
    const few = this.#shuffled(ready).slice(0, this.#between(2, Math.floor(ready.length / 2)))
    const fewShare = few.length / ready.length
    platform.dns = this.#pick(DNS_MODES)
    this.#steps.push(`split off ${few.length} with ${platform.dns} DNS`)
    this.#pauseAccounts()
    platform.split(few)
    const splitMs = world.nowMs
    if (this.#trials) this.#trials.sides = 2
    world.runFor(this.#between(2_500, 7_000))
    for (const isCutOff of this.#shuffled([true, false])) {
      platform.startsCutOff = isCutOff
      this.#scale(() => ready.filter((id) => platform.cutOff.has(id) === isCutOff), 2)
      world.runFor(5_000)
      this.#accounts.isPaused = false
    }
    // Each pod looks the name up again.
    world.runFor(10_000)
    for (const id of ready) this.#expectShare(id, platform.cutOff.has(id) ? fewShare : 1 - fewShare)
    this.#pauseAccounts()
    this.#accounts.beforeHeal(platform.cutOff, splitMs)
    platform.heal()
    if (this.#trials) this.#trials.sides = 1
    platform.dns = 'right'
    this.#steps.push('heal')
    // A pod asks one peer at a time about the pods that have left behind the split. Few peers may know,
    // and simulated ids are consecutive, so these peers can be the last ones in its round.
    const roundEndMs = world.nowMs + (ready.length + 1) * ABSENCE_INTERVAL_MS
    world.runFor(25_000)
    while (world.nowMs < roundEndMs && !ready.every((id) => this.#isExact(id)))
      world.runFor(ABSENCE_INTERVAL_MS)
  }

  #expectShare(id: NodeId, right: number): void {
    const share = limitFraction(partitionLimit('share', this.#reach(id)))
    this.#expect(
      Math.abs(share - right) < 0.001,
      'shares',
      `${id} has the share ${share}, not ${right}`,
    )
    const { type } = partitionLimit('closed', this.#reach(id))
    this.#expect(
      (type === 'full') === right > 0.5,
      'shares',
      `${id} is ${type} with the share ${right}`,
    )
    if (right <= 0.5) this.#expectFairShare(id, right)
  }

  /** What a key that has run into its limit gets under `fair`. */
  #expectFairShare(id: NodeId, right: number): void {
    const share = limitFraction(partitionLimit('fair', this.#reach(id)), true)
    this.#expect(
      Math.abs(share - right) < 0.001,
      'shares',
      `under fair, ${id} has the share ${share}, not ${right}`,
    )
  }

  #expectExact(): void {
    for (const id of this.#fleet.ready) {
      const { reached, members } = this.#reach(id)
      this.#expect(this.#isExact(id), 'shares', `${id} reaches ${reached} of ${members}`)
    }
  }

  #isExact(id: NodeId): boolean {
    const { reached, members } = this.#reach(id)
    return reached === members && members === this.#fleet.ready.length
  }

  #expect(holds: boolean, oracle: keyof typeof INVARIANTS, what: string): void {
    const atMs = this.#fleet.world.nowMs - START_MS
    if (!holds) this.#violations.push({ invariant: INVARIANTS[oracle], oracle, atMs, what })
  }

  #reach(id: NodeId) {
    const { node, nowMs } = this.#fleet.world.host(id)
    return node.replica.reachability.reachableAsOwner(nowMs)
  }

  #pauseAccounts(): void {
    this.#accounts.isPaused = true
    this.#fleet.world.runFor(this.#load.trialMs + QUIET_MS)
  }

  #between(least: number, most: number): number {
    return least + this.#random.nextInt(Math.max(0, most - least) + 1)
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.nextInt(items.length)] as Item
  }

  #shuffled<Item>(items: readonly Item[]): Item[] {
    const rest = [...items]
    return items.flatMap(() => rest.splice(this.#random.nextInt(rest.length), 1))
  }
}
