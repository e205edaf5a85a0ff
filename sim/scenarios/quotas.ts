import type { NodeId } from '../../crdt/node-id.ts'
import type { LimitPolicy } from '../../src/core/limiter/policy.ts'
import type { EnvoyChange } from '../engine/envoys/envoys.ts'
import type { Flow } from '../engine/workload/workload.ts'
import {
  B,
  bucket,
  bursts,
  crashFor,
  demoRule,
  hotKey,
  type Plan,
  R,
  type Scenario,
  steady,
  threeNodes,
} from './scenario.ts'

const HOT = { rule: 'demo', key: 'hot' }
/** Requests that pass before the first assignment of a bucket. */
const UNASSIGNED = 5

function daily(count: number): LimitPolicy {
  return { rate: { count, periodMs: 86_400_000 }, burst: count }
}

function envoy(
  number: number,
  node: NodeId,
  perSecond: number,
  atMs = 0,
  event?: EnvoyChange['event'],
): EnvoyChange {
  return { atMs, envoy: `e${number}`, ...HOT, perSecond, node, ...(event && { event }) }
}

/** Two checks of a whole burst at this time, and a penalty for the one that is refused. */
function penalty(tokens: number, atMs: number): Flow {
  const corrections = [{ type: 'penalty', oneIn: 1, cost: { min: tokens, max: tokens } }] as const
  return { ...bursts(2, 100, atMs, atMs + 100), cost: { min: B, max: B }, corrections }
}

/** `starts`: how many bursts the bound has. Only nodes that describe themselves issue allotments. */
function scenario(name: string, description: string, starts: number, plan: Plan): Scenario {
  return {
    name: `quotas-${name}`,
    description,
    setting: threeNodes,
    formula: `${starts === 0 ? '' : `${starts}·B + `}${UNASSIGNED}`.replace('1·', ''),
    bound: () => starts * B + UNASSIGNED,
    experiment: hotKey((members, cluster) => {
      const capacities = members.map(() => 1)
      return { capacities, workload: [], safetyMs: 25_000, ...plan(members, cluster) }
    }),
  }
}

/** Envoys with quotas. Each bucket that starts adds its burst to the bound. */
export const QUOTA_SCENARIOS: readonly Scenario[] = [
  scenario('demand-moves', 'the demand moves from one Envoy to another', 1, ([owner, other]) => ({
    envoyChanges: [
      envoy(1, owner, 1.5 * R),
      envoy(2, other, 0.1 * R),
      envoy(1, owner, 0.1 * R, 15_000),
      envoy(2, other, 1.5 * R, 15_000),
    ],
    safetyMs: 48_000,
  })),
  scenario('other-checks', 'an Envoy, checks, and checks that wait', 2, ([, other]) => ({
    envoyChanges: [envoy(1, other, 1.5 * R)],
    workload: [steady(R, 0, 35_000), { ...steady(R / 4, 0, 35_000), maxWaitMs: 0 }],
    safetyMs: 35_000,
  })),
  scenario('owner-dies', 'the owner dies with the stream of an Envoy', 2, ([owner, other]) => ({
    envoyChanges: [envoy(1, owner, R), envoy(2, other, R)],
    faults: crashFor(owner, 8_000, 8_000),
  })),
  scenario('envoy-restarts', 'an Envoy restarts after it has used 100/d', 0, ([, other]) => ({
    rule: { limits: [daily(B)] },
    envoyChanges: [envoy(1, other, R / 2), envoy(1, other, R / 2, 15_000, 'restart')],
  })),
  scenario('reset', 'an operator resets a key that has used 100/d', 0, ([owner, other]) => ({
    rule: { limits: [daily(B)] },
    envoyChanges: [envoy(1, other, R / 2)],
    resets: [{ atMs: 12_000, node: owner, ...HOT }],
  })),
  scenario('raised', 'a key gets 100/d after it has used 40/d', 0, ([, other]) => ({
    rule: { limits: [daily(B)], acceptsLimits: true },
    envoyChanges: [envoy(1, other, R / 2, 10)],
    limitChanges: [
      { atMs: 0, ...HOT, limits: [daily(40)] },
      { atMs: 10_000, ...HOT, limits: 'rule' },
    ],
  })),
  scenario('owner-lowers', 'only the file of the owner lowers the limit', 0, ([owner, other]) => ({
    envoyChanges: [envoy(1, other, R)],
    ruleChanges: [
      { atMs: 8_000, node: owner, rule: { ...demoRule('share'), limits: [bucket(R / 10, B)] } },
    ],
  })),
  scenario('adapt', 'a limit of 100/d is lowered to 10 %, and restored', 0, ([, other]) => ({
    rule: { limits: [daily(B)] },
    envoyChanges: [envoy(1, other, R / 2, 10)],
    percentChanges: [
      { atMs: 0, rule: 'demo', percent: 10 },
      { atMs: 10_000, rule: 'demo', percent: 100 },
    ],
  })),
  scenario('debt', 'a key of an Envoy gets a penalty of ten bursts', 1, ([, other]) => ({
    rule: { limits: [bucket(R / 10, B)] },
    envoyChanges: [envoy(1, other, R)],
    workload: [penalty(10 * B, 8_000)],
  })),
]
