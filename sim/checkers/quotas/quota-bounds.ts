import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { ratePerMs } from '../../engine/envoys/envoy-filter.ts'
import { type Experiment, waitMsMaxOf } from '../../engine/experiment.ts'
import { groupBy } from '../../engine/maps.ts'
import { STEADY_AFTER_MS } from '../model/fault-timeline.ts'
import type { Oracle, OracleContext } from '../oracle.ts'
import { FOLLOW_MS, type QuotaKey, quotaKeysOf } from './quota-key.ts'

const ROUNDING = 1e-9
/** By then nodes agree again, and the allotments from the time of a fault have ended. */
const RECOVERED_MS = STEADY_AFTER_MS + ALLOTMENT_MS

/**
 * Invariant 42: the rates of the Envoys of a key sum to at most the rate that the key has now, or had
 * a moment ago. If members may be cut off, each side has its own owner, so it holds for each Envoy.
 */
export const quotaRates: Oracle = {
  invariant: 42,
  name: 'quotas sum to at most the rate',
  watch({ world, experiment, judges, report }) {
    const keys = quotaKeysOf(world, experiment)
    const regionOf = (node: NodeId) => experiment.regions?.names[world.nodeIds.indexOf(node)] ?? ''
    const check = (key: QuotaKey) => {
      const held = key.envoys.flatMap(({ name, filter }) => {
        const assignment = filter.assignment(world.nowMs)
        return assignment === undefined ? [] : [{ name, ...assignment }]
      })
      const groups = groupBy(held, ({ name, node }) => {
        if (!key.isConnected && !key.isHealthy) return name
        return key.counters > 1 ? regionOf(node) : ''
      })
      if (held.length > 0) judges(key.isConnected || key.isHealthy)
      for (const group of groups.values()) {
        const rates = group.map(({ limit }) => 1_000 * ratePerMs(limit))
        const most = 1_000 * key.rateMax
        if (rates.reduce((sum, rate) => sum + rate) > most * (1 + ROUNDING))
          report(`Envoys of ${key.name} have ${rates.join(' + ')} of ${most} a second`, key.name)
      }
    }
    return keys.length === 0 ? {} : { onInterval: () => keys.forEach(check) }
  },
}

/**
 * Invariant 43: Envoys and other checks together admit at most the rate, and the tokens that
 * docs/internals/proofs.md lists for quotas. Invariant 44 bounds the tokens with which buckets start.
 */
export const quotaAdmissions: Oracle = {
  invariant: 43,
  name: 'quotas stay within their bound',
  watch(context) {
    for (const key of quotaKeysOf(context.world, context.experiment)) watchAdmissions(key, context)
    return {}
  },
}

function watchAdmissions(
  key: QuotaKey,
  { world, experiment, timeline, judges, report }: OracleContext,
): void {
  /** An ideal meter of all admissions, and the tokens that buckets have got without a refill. */
  const meter = { level: 0, atMs: world.nowMs, rate: key.rateMax, given: 0 }
  /** The times of the faults whose allowances have not ended. */
  let faultsMs: number[] = []
  const add = (tokens: number) => {
    const drained = (world.nowMs - meter.atMs) * meter.rate * key.counters
    meter.level = Math.max(0, Math.max(0, meter.level - drained) + tokens)
    meter.atMs = world.nowMs
  }
  const follow = () => {
    meter.rate = Math.max(meter.rate, key.rateMax)
    add(0)
    meter.rate = key.rateMax
    const isRecovered = timeline.isFaultFree && world.nowMs - timeline.lastFaultMs > RECOVERED_MS
    if (isRecovered && faultsMs.length > 0) {
      faultsMs = []
      meter.level = 0
    }
    const faults = { count: faultsMs.length, forMs: world.nowMs - (faultsMs[0] ?? world.nowMs) }
    const bound = meter.given + key.counters * tokensBeside(key, experiment, faults)
    judges(faults.count === 0)
    if (meter.level <= bound) return
    const excess = `${meter.level.toFixed(1)} tokens above its rate`
    report(`${key.name} has admitted ${excess}; the bound is ${bound.toFixed(1)}`, key.name)
  }
  world.envoys.addObserver({
    onAdmitted(envoy, isAssigned) {
      if (!key.has(envoy)) return
      if (!isAssigned) meter.given += 1
      add(1)
    },
    onTokens(envoy, tokens) {
      if (key.has(envoy)) meter.given += tokens
    },
  })
  world.addObserver({
    onAdmission: ({ key: hashHex, cost }) => key.hashes.has(hashHex) && add(cost),
    onAdjustment({ key: hashHex, action, cost }) {
      if (!key.hashes.has(hashHex)) return
      if (action === 'refund' || action === 'reset') add(action === 'reset' ? -meter.level : -cost)
    },
    onFault: ({ type }) => type !== 'reload' && faultsMs.push(world.nowMs),
    onInterval: follow,
  })
}

/**
 * What other checks and faults add. Other checks have the burst once more, twice in a window, again
 * under other limits, and the slots that they wait for. Envoys pay for them with the next renewal.
 * A fault costs what it costs for allotments, and a cut the whole rate of each further side.
 */
function tokensBeside(
  key: QuotaKey,
  experiment: Experiment,
  faults: { readonly count: number; readonly forMs: number },
): number {
  const all = key.recent(Number.POSITIVE_INFINITY)
  const rate = Math.max(...all.map((terms) => terms.rate))
  const burst = Math.max(...all.flatMap(({ limits }) => limits.map((one) => one.burst)))
  const hasWindow = all.some(({ limits }) =>
    limits.some((one) => one.algorithm?.type.endsWith('window')),
  )
  const versions = all.length / experiment.nodes
  const waitMs = waitMsMaxOf(experiment, key.rule.name)
  const ofChecks = burst * (versions + (hasWindow ? 1 : 0)) + rate * (waitMs + FOLLOW_MS / 2)
  // Clocks have whole milliseconds, and a larger share can arrive before the smaller one.
  const healthy = 1 + rate * 10 + (key.hasOtherChecks ? ofChecks : 0)
  const cutMs = key.isConnected ? 0 : faults.forMs * (experiment.nodes - 1)
  return healthy + faults.count * (burst + rate * ALLOTMENT_MS) + rate * cutMs
}
