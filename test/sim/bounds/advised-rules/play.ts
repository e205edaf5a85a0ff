import type { NodeId } from '../../../../crdt/node-id.ts'
import { overshootOf } from '../../../../sim/checkers/model/overshoot.ts'
import { groupBy } from '../../../../sim/engine/maps.ts'
import { START_MS } from '../../../../sim/engine/simulation.ts'
import { Fleet } from '../../../../sim/studies/fleet/fleet.ts'
import type { LimitPolicy, Rule } from '../../../../src/core/limiter/policy.ts'
import { type Behaviour, type Checks, calmKeys, END_MS, LEAD_MS, placedKeys } from './keys.ts'
import { placesOf, SITUATIONS, type SituationName, ZONES } from './situations.ts'

export const RECOMMENDED: Rule = {
  name: 'api',
  limits: [{ rate: { count: 100, periodMs: 60_000 }, burst: 100 }],
  overshoot: { percent: 25 },
  onPartition: 'fair',
}

export const LOGINS: Rule = {
  name: 'login',
  limits: [{ rate: { count: 5, periodMs: 3_600_000 }, burst: 5 }],
  onPartition: 'share',
}

export interface KeyOutcome {
  readonly rule: Rule
  readonly key: string
  readonly kind: Behaviour['kind']
  /** The most requests that it had above its limit at any time. */
  excess: number
  /** Its requests in the moments in which several pods can decide it, or one without its level. */
  sentInMoments: number
  refused: number
  /** These two count from the fault on. */
  answers: number
  waited: number
}

const SEED = 1
/** The default `deadlineMs` of the client. */
const TIMEOUT_MS = 500
export const UNPLAYED = { excess: 0, sentInMoments: 0, refused: 0, answers: 0, waited: 0 }

/** Plays one situation with both rules in one cluster. */
export function play(name: SituationName, pods: number, seed = SEED): KeyOutcome[] {
  const situation = SITUATIONS[name]
  const affected = situation.affected(pods)
  const fleet = new Fleet({
    seed,
    pods,
    zones: ZONES,
    isInstant: true,
    rule: RECOMMENDED,
    otherRules: [LOGINS],
    keysMax: 4_096,
    // The fleet's own customers are only a background.
    cost: 1,
    allowedPerS: 1,
    checksPerS: 1,
  })
  const { world, ready } = fleet
  const random = world.randomStream('keys')
  const zeroMs = world.nowMs + LEAD_MS
  const podsOf = ({ at }: Checks): readonly NodeId[] => {
    if (at === 'all') return ready
    if (at === 'any') return [ready[random.nextInt(ready.length)] as NodeId]
    const onSide = ready.find((node) => affected.includes(node) === (at === 'an affected pod'))
    return onSide === undefined ? ready.slice(-1) : [onSide]
  }
  const outcomes = new Map<string, KeyOutcome>()
  const schedule = (rule: Rule, key: string, { kind, checks }: Behaviour) => {
    outcomes.set(key, { rule, key, kind, ...UNPLAYED })
    const request = { rule: rule.name, key, cost: 1, timeoutMs: TIMEOUT_MS }
    for (const some of checks) {
      world.scheduleAt(zeroMs + some.atMs, () => {
        for (const node of podsOf(some))
          for (let sent = 0; sent < some.count; sent++) world.sendRequest(node, request)
      })
    }
  }
  for (const rule of [RECOMMENDED, LOGINS]) {
    const [limit] = rule.limits as [LimitPolicy]
    // The share of the checks that wait needs a large sample.
    for (const calm of calmKeys(limit, name === 'no fault' ? 2_500 : 100, random))
      schedule(rule, `${rule.name} calm ${calm.name}`, calm)
    for (const place of placesOf(situation, pods)) {
      for (const behaviour of placedKeys(limit, random)) {
        const keyOf = (turn: number) => `${rule.name} ${place.name} ${behaviour.name} #${turn}`
        let turn = 0
        while (!place.has(world.keyHash(rule.name, keyOf(turn)).hi)) turn += 1
        schedule(rule, keyOf(turn), behaviour)
      }
    }
  }
  world.addObserver({
    onAnswer({ request, answer, requestedMs, answeredMs }) {
      const outcome = outcomes.get(request.key)
      if (outcome === undefined) return
      if (answer.type !== 'answer' || !answer.allowed) outcome.refused += 1
      if (situation.isInMoment(requestedMs - zeroMs)) outcome.sentInMoments += 1
      if (requestedMs < zeroMs) return
      outcome.answers += 1
      if (answeredMs > requestedMs) outcome.waited += 1
    },
  })
  const runUntil = (atMs: number) => world.runUntil(zeroMs - START_MS + atMs)
  situation.play(fleet, affected, runUntil)
  runUntil(END_MS + TIMEOUT_MS)
  const entriesByHash = groupBy(world.ledger.entries, ({ key }) => key)
  for (const outcome of outcomes.values()) {
    const entries = entriesByHash.get(world.keyHashHex(outcome.rule.name, outcome.key)) ?? []
    // The clocks of nodes have whole milliseconds.
    const inWholeMs = entries.map((entry) => ({ ...entry, atMs: Math.floor(entry.atMs) }))
    outcome.excess = overshootOf(inWholeMs, outcome.rule.limits[0] as LimitPolicy)
  }
  return [...outcomes.values()]
}
