import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Violation } from '../../../sim/checkers/oracle.ts'
import { memoryAddress } from '../../../sim/engine/network/network.ts'
import { randomStream } from '../../../sim/engine/seeded-values.ts'
import { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import { pick, randomInt, shuffled } from '../../../sim/swarm/random-choice.ts'
import { HONEST, Judge, STEADY } from './judge.ts'
import { accountRule, drawSetting, limitsOf, ruleOf, type Setting } from './setting.ts'

const STEPS = 5
const ACCOUNTS = Array.from({ length: 60 }, (_, index) => `account ${index}`)
const CHECK_EVERY_MS = 20
/** A link may stand still for this long. Forwards wait longer, so that no fallback decides. */
const CLOG_MS_MAX = 400

export interface PlayedOvershoot {
  readonly setting: Setting
  readonly steps: readonly string[]
  readonly violations: readonly Violation[]
  readonly admittedAtOnce: number
  readonly largestExcess: number
  readonly isBoundReached: boolean
  readonly mostPods: number
}

/** Plays rules with `overshoot` in a healthy fleet with late messages, new pods and greedy customers. */
export function playOvershoot(seed: number, podsMax: number, isPerNode = false): PlayedOvershoot {
  return new Run(seed, podsMax, isPerNode).play()
}

class Run {
  readonly #random: Random
  readonly #podsMax: number
  readonly #setting: Setting
  readonly #fleet: Fleet
  readonly #judge: Judge
  readonly #steps: string[] = []
  /** Each has one check, just before a change. So no later check fetches its counts for a new owner. */
  readonly #rareAccounts: string[] = []
  #isPaused = false

  constructor(seed: number, podsMax: number, isPerNode: boolean) {
    this.#random = randomStream(seed, 'overshoot')
    this.#podsMax = Math.min(podsMax, pick([4, 8, 16, 30, isPerNode ? 100 : 60], this.#random))
    const setting = {
      ...drawSetting(this.#podsMax, isPerNode, this.#random),
      isFair: seed % 3 === 2,
    }
    this.#setting = setting
    this.#judge = new Judge(setting)
    this.#fleet = new Fleet({
      seed,
      pods: setting.pods,
      rule: { name: 'exact', limits: [{ rate: { count: 10, periodMs: 1_000 }, burst: 10 }] },
      cost: 1,
      allowedPerS: 10,
      checksPerS: 5,
      otherRules: [
        ruleOf('api', setting.limits, setting),
        ruleOf('quota', [setting.quota], setting),
        accountRule(setting, 0),
        ...(isPerNode ? [ruleOf('tiny', limitsOf('tiny', setting), setting)] : []),
      ],
      delay: { minMs: 0, maxMs: setting.delayMs },
      forwardTimeoutMs: 5 * CLOG_MS_MAX,
      keysMax: 8_192,
      isInstant: true,
    })
    const { world } = this.#fleet
    const countPods = () => this.#judge.onPods(world.liveNodes.length, world.nowMs)
    world.addObserver({
      onNodeStart: countPods,
      onInterval: countPods,
      onAnswer: (seen) => {
        const { rule, limits } = seen.request
        const isHigherTier = setting.source === 'tier' && rule === 'quota' && limits === undefined
        if (rule !== 'exact' && !isHigherTier) this.#judge.onAnswer(seen)
      },
    })
  }

  play(): PlayedOvershoot {
    const { world, ready } = this.#fleet
    const changes = [this.#deploy, this.#scale, this.#scale, this.#changeLimit, this.#resetLink]
    let mostPods = ready.length
    world.runFor(4_000)
    this.#sendUsualChecks()
    const { isPerNode } = this.#setting
    if (isPerNode) {
      this.#sendHonestChecks()
      this.#replaceUnderAttack()
    }
    for (let step = 0; step < (isPerNode ? 2 : STEPS); step++) {
      this.#waitForTurns(3)
      this.#askAllPods('quota', 'used up')
      this.#sendSteadyChecks(step)
      // These keys have tokens at all pods when the change begins, and ask on during it.
      for (const rule of ['api', 'quota']) this.#attack(rule, `during change ${step}`)
      this.#useRareAccounts()
      pick(changes, this.#random).call(this)
      mostPods = Math.max(mostPods, ready.length)
    }
    this.#isPaused = true
    this.#askInHigherTier()
    this.#removeRuleBriefly()
    this.#waitForTurns(6)
    for (const key of [...ACCOUNTS, ...this.#rareAccounts])
      this.#send(this.#anyPod, 'account', key, 0)
    world.runFor(1_000)
    this.#judge.judgeLimits()
    const { violations, admittedAtOnce, largestExcess, isBoundReached } = this.#judge
    const played = { setting: this.#setting, steps: this.#steps, mostPods }
    return { ...played, violations, admittedAtOnce, largestExcess, isBoundReached }
  }

  #sendUsualChecks(): void {
    const [{ world }, random] = [this.#fleet, this.#random]
    if (!this.#isPaused) {
      this.#send(this.#anyPod, 'account', pick(ACCOUNTS, random), pick([1, 1, 2], random))
      this.#send(this.#anyPod, 'api', `customer ${random.nextInt(1 + random.nextInt(40))}`)
    }
    world.scheduleAt(world.nowMs + CHECK_EVERY_MS, () => this.#sendUsualChecks())
  }

  /** With a tiny burst, a late packet alone can get such a customer refused. */
  #sendHonestChecks(): void {
    const [{ world }, { limits }] = [this.#fleet, this.#setting]
    if (limits.some(({ burst }) => burst < 8)) return
    const everyMs = Math.max(...limits.map(({ rate }) => rate.periodMs / rate.count)) / 0.8
    for (const number of this.#isPaused ? [] : [1, 2, 3])
      this.#send(this.#anyPod, 'api', `${HONEST} ${number}`)
    world.scheduleAt(world.nowMs + everyMs, () => this.#sendHonestChecks())
  }

  /** All pods are replaced without a rest. Greedy keys begin at each step, and ask at each new pod. */
  #replaceUnderAttack(): void {
    const step = Math.ceil(this.#fleet.ready.length / pick([4, 10], this.#random))
    this.#steps.push(`replace ${step} at a time under attack`)
    this.#waitForTurns(2)
    this.#fleet.deploy(step, (share) => {
      for (const rule of ['api', 'quota', 'tiny']) {
        this.#attack(rule, `from ${share.toFixed(2)} of the replacement`)
        this.#askAllPods(rule, 'from 0.00 of the replacement')
      }
    })
  }

  #useRareAccounts(): void {
    for (const pod of this.#fleet.ready) {
      for (let checks = 0; checks < 10; checks++) {
        const key = `rare ${this.#rareAccounts.length}`
        this.#rareAccounts.push(key)
        this.#send(pod, 'account', key)
      }
    }
  }

  /** Customers send slowly while links stand still, and then take all that they can get. */
  #sendSteadyChecks(step: number): void {
    const [{ world }, random] = [this.#fleet, this.#random]
    const keys = [1, 2, 3].map((number) => `${STEADY} ${step}.${number}`)
    for (const key of keys) {
      const [from, owner] = [this.#anyPod, world.ownerOf('api', key)]
      if (from !== owner) world.network.clog(from, owner, randomInt(0, CLOG_MS_MAX, random))
      for (let checks = 0; checks < 12; checks++) {
        this.#send(this.#anyPod, 'api', pick(keys, random))
        world.runFor(random.nextInt(150))
      }
      for (const rule of ['api', 'quota']) this.#useUp(rule, key)
      world.runFor(2 * CLOG_MS_MAX)
    }
    world.runFor(1_000)
  }

  /** The worst case: the owner gives the whole limit, and all other pods their caps. */
  #useUp(rule: string, key: string): void {
    const { limits, quota } = this.#setting
    const owner = this.#fleet.world.ownerOf(rule, key)
    const most = Math.max(quota.burst, ...limits.map(({ burst }) => burst))
    for (let checks = 0; checks < most; checks++) this.#send(owner, rule, key)
    this.#askAllPods(rule, key)
  }

  #attack(rule: string, key: string): void {
    const { world } = this.#fleet
    this.#useUp(rule, key)
    for (const afterMs of [300, 900, 2_000, 4_000, 8_000, 20_000])
      world.scheduleAt(world.nowMs + afterMs, () => this.#isPaused || this.#askAllPods(rule, key))
  }

  #askAllPods(rule: string, key: string): void {
    const { ready } = this.#fleet
    const { overshoot, isPerNode } = this.#setting
    const each = 1 + (isPerNode ? overshoot : Math.ceil(overshoot / (ready.length - 1)))
    for (const pod of ready)
      for (let checks = 0; checks < each; checks++) this.#send(pod, rule, key)
  }

  #deploy(): void {
    const step = Math.ceil(this.#fleet.ready.length / pick([1, 2, 4], this.#random))
    this.#steps.push(`deploy ${step} at a time`)
    this.#fleet.deploy(step)
  }

  #scale(): void {
    const { ready } = this.#fleet
    const pods = randomInt(2, this.#podsMax, this.#random)
    this.#steps.push(`scale from ${ready.length} to ${pods}`)
    if (pods > ready.length) this.#fleet.add(pods - ready.length)
    else this.#fleet.remove(shuffled(ready, this.#random).slice(pods))
  }

  #changeLimit(): void {
    const { world, ready } = this.#fleet
    const rule = accountRule(this.#setting, this.#steps.push('change a limit, pod by pod'))
    for (const node of ready) {
      world.changeRule({ atMs: 0, node, rule })
      world.runFor(this.#random.nextInt(200))
    }
    world.changeRule({ atMs: 0, rule })
  }

  /** The limits of the rule itself are ten times as high as those of the tier. */
  #askInHigherTier(): void {
    if (this.#setting.source !== 'tier') return
    const key = 'in two tiers'
    this.#waitForTurns(3)
    this.#useUp('quota', key)
    for (const cost of [0, 1]) {
      this.#waitForTurns(2)
      this.#fleet.world.sendRequest(this.#anyPod, { rule: 'quota', key, cost })
      this.#waitForTurns(2)
      this.#askAllPods('quota', key)
    }
  }

  /** The rule goes missing while all pods hold admissions of it. */
  #removeRuleBriefly(): void {
    const { world } = this.#fleet
    const rule = accountRule(this.#setting, this.#steps.push('remove a rule for a moment'))
    this.#waitForTurns(3)
    this.#useRareAccounts()
    world.runFor(2 * this.#setting.delayMs + 1)
    const { overshoot: _, ...counter } = rule
    const missing = { ...counter, isIdle: true, isMissing: true } as const
    // One pod is first, so reports reach it from pods that still have the rule.
    world.changeRule({ atMs: 0, node: this.#anyPod, rule: missing })
    world.runFor(600)
    world.changeRule({ atMs: 0, rule: missing })
    world.runFor(this.#random.nextInt(3_000))
    world.changeRule({ atMs: 0, rule })
  }

  /** Closes a link that has carried reports but not their acknowledgement, so that they are repeated. */
  #resetLink(): void {
    const { world, ready } = this.#fleet
    const [from, to] = shuffled(ready, this.#random) as [NodeId, NodeId]
    this.#steps.push(`reset the link from ${from} to ${to}`)
    this.#isPaused = true
    world.runFor(1_000)
    for (const key of ACCOUNTS) this.#send(from, 'account', key)
    world.runFor(4 * this.#setting.delayMs + this.#random.nextInt(500))
    world.network.host(from)?.removePeer(to)
    world.network.host(from)?.addPeer(to, [memoryAddress(to)])
    world.runFor(6_000)
    this.#isPaused = false
  }

  /** In each turn, a pod sends to all others. */
  #waitForTurns(turns: number): void {
    const { world, ready } = this.#fleet
    world.runFor(1_000 + turns * 500 * Math.ceil(ready.length / 3))
  }

  get #anyPod(): NodeId {
    return pick(this.#fleet.ready, this.#random)
  }

  #send(pod: NodeId, rule: string, key: string, cost = 1): void {
    const { source } = this.#setting
    const own = limitsOf(rule, this.#setting)
    const bringsLimits = source !== 'rule' && rule !== 'account'
    this.#fleet.world.sendRequest(pod, { rule, key, cost, limits: bringsLimits ? own : undefined })
  }
}
