import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import { Allowances } from '../model/allowances.ts'
import { isDraining, type Meter, ROUNDING, ratePerMs } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { BoundOf, Oracle } from '../oracle.ts'

/** The ideal meters of a key by its lowered buckets. */
interface LoweredLevels {
  /** By limit, in tokens. */
  readonly levels: number[]
  atMs: number
  /** When the meters began. */
  readonly fromMs: number
  /** The shares of the limits that nodes have applied since `atMs`, from 0 to 1. */
  lowest: number
  highest: number
  /** The tokens of the meters. Refunds are negative. */
  readonly uses: { readonly atMs: number; readonly tokens: number }[]
}

/**
 * Invariant 36: while a rule is lowered to the share p, a key gets no more than a limit with the rate
 * p·R and the burst p·B allows. A check with a low priority has half of that burst. A check that costs
 * more passes only if nothing is in use. Faults add no more than to invariant 1, and an owner that
 * changes in order adds nothing.
 *
 * The meter of a bucket begins empty with each adaptation and each change of the key's limits. When p
 * falls, it keeps no more than the new burst. If p changes between two admissions, it drains by the
 * higher one. When p rises, it is at most what the higher limit makes of the same admissions, as for
 * any limit that is raised: a new owner knows only the counts and the present p. Leased tokens are not in it, because they were issued before.
 */
export function loweredLimits(boundOf: BoundOf): Oracle {
  return {
    invariant: 36,
    name: 'lowered limits hold',
    watch({ world, timeline, model, judges, report }) {
      const allowances = new Allowances(world, boundOf)
      const states = new Map<ReferenceKey, LoweredLevels>()
      const levelsOf = (key: ReferenceKey, atMs: number): number[] => {
        const state = states.get(key)
        const levels = state === undefined ? key.policies.map(() => 0) : levelsAt(key, state, atMs)
        const shares = timeline.percentsOf(key.rule).map((percent) => percent / 100)
        const uses = state === undefined || state.highest === 1 ? [] : state.uses
        states.set(key, {
          levels,
          atMs,
          fromMs: state?.fromMs ?? atMs,
          lowest: Math.min(...shares),
          highest: Math.max(...shares),
          uses,
        })
        return levels
      }
      const check = (key: ReferenceKey, entry: Admission, share: number, index: number) => {
        const policy = key.policies[index] as LimitPolicy
        const recent = allowances.recentOf(key)
        const { fromMs } = isDraining(policy) ? (states.get(key) as LoweredLevels) : recent
        const level = isDraining(policy)
          ? (states.get(key)?.levels[index] ?? 0) - share * ratePerMs(policy) * key.slotMs(entry)
          : (recent.use.meters[index] as Meter).admittedAt(Math.floor(entry.atMs))
        const burst = Math.max(entry.cost, share * policy.burst * (entry.isLowPriority ? 0.5 : 1))
        const excess = level - burst - ratePerMs(policy) - ROUNDING
        const bound = allowances.since(fromMs, key, index)
        judges(bound < burst)
        if (excess <= bound) return
        // A refund of the same turn may have come first, and be reported last.
        world.scheduleAt(entry.atMs, () => {
          if (key.refundedSince(entry.atMs) > 0) return
          report(
            `${entry.node} raised ${key.name} (limit ${index}) to ${level.toFixed(2)}, but the burst is ${burst.toFixed(2)} at ${Math.round(100 * share)} %`,
            key.name,
          )
        })
      }
      return {
        onPercentChange(_, rule, percent) {
          for (const [key, state] of states) {
            if (key.rule !== rule) continue
            state.highest = Math.max(state.highest, percent / 100)
            state.lowest = Math.min(state.lowest, percent / 100)
          }
        },
        onRuleChange(_, { name }) {
          for (const key of states.keys()) if (key.rule === name) states.delete(key)
        },
        onClaim(entry) {
          const key = model.keyOf(entry)
          if (key.limitsChangedMs === entry.atMs) states.delete(key)
        },
        onAdjustment(entry) {
          const key = model.keyOf(entry)
          if (entry.action === 'reset') states.delete(key)
          if (entry.action !== 'refund' || !states.has(key)) return
          const levels = levelsOf(key, entry.atMs)
          states.get(key)?.uses.push({ atMs: entry.atMs, tokens: -entry.cost })
          for (const [index, level] of levels.entries()) {
            levels[index] = Math.max(0, level - entry.cost)
          }
        },
        onAdmission(entry) {
          const share = world.host(entry.node).percentOf(entry.rule) / 100
          if (share === 1 || entry.lease !== undefined) return
          const key = model.keyOf(entry)
          if (allowances.hasEndedSince(states.get(key)?.fromMs ?? entry.atMs, key))
            states.delete(key)
          const levels = levelsOf(key, entry.atMs)
          states.get(key)?.uses.push({ atMs: entry.atMs, tokens: entry.cost })
          for (const [index, level] of levels.entries()) {
            levels[index] = level + entry.cost
            check(key, entry, share, index)
          }
        },
      }
    },
  }
}

function levelsAt(key: ReferenceKey, state: LoweredLevels, atMs: number): number[] {
  const { levels, lowest, highest } = state
  return key.policies.map((policy, index) => {
    if (highest === 1) return 0
    const level = levels[index] as number
    const kept =
      lowest < highest
        ? Math.min(level, lowest * policy.burst, levelBy(highest * ratePerMs(policy), state))
        : level
    return Math.max(0, kept - highest * ratePerMs(policy) * (atMs - state.atMs))
  })
}

/** The level at `atMs` if this rate had always applied. */
function levelBy(perMs: number, { uses, atMs }: LoweredLevels): number {
  let [level, lastMs] = [0, 0]
  for (const use of [...uses, { atMs, tokens: 0 }]) {
    level = Math.max(0, Math.max(0, level - perMs * (use.atMs - lastMs)) + use.tokens)
    lastMs = use.atMs
  }
  return level
}
