import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import type { Fault } from '../../engine/faults/fault.ts'
import { Allowances } from '../model/allowances.ts'
import { countRetentionMs } from '../model/count-retention.ts'
import { isDraining, ratePerMs } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { BoundOf, Oracle } from '../oracle.ts'

/** Faults that lose no counts. */
const ORDERLY_FAULTS: readonly Fault['type'][] = [
  'leave',
  'start',
  'reload',
  'disk-hang',
  'disk-loss',
]
/** The counts of a slice have room for a debt of this many bursts. */
const DEBT_BURSTS_MAX = 3

/** The least level of a bucket that has owed tokens. */
interface Debt {
  readonly policy: LimitPolicy
  readonly level: number
  readonly atMs: number
  /** The level contains no use from before this time, so earlier faults do not excuse an admission. */
  readonly fromMs: number
  /** The time of the last penalty. The largest debt of any bucket drains from then on. */
  readonly penalisedMs: number
}

/**
 * Invariant 39: a key that owes tokens gets none, also after restarts in order, joins and changes of its
 * limits. A debt is what a penalty has taken beyond the burst of a single bucket, up to three bursts and
 * what drains while counts are kept. It stays in tokens under a bucket that is not faster. A faster
 * one has paid it sooner.
 *
 * Other faults may lose the counts of a penalty, so the oracle forgets all debts until the cluster is
 * steady. With allotments, other nodes go on until they learn of the penalty.
 */
export function debtsStay(boundOf: BoundOf): Oracle {
  return {
    invariant: 39,
    name: 'debts stay',
    watch({ world, experiment, gossipIntervalMs, timeline, model, judges, report }) {
      const owned = experiment.rules.filter(({ regions }) => regions !== 'lease')
      const rules = new Set(owned.map(({ name }) => name))
      const debts = new Map<ReferenceKey, Debt>()
      const allowances = new Allowances(world, boundOf)
      let mayLoseCounts = false
      const keep = (
        key: ReferenceKey,
        policy: LimitPolicy,
        level: number,
        { fromMs, penalisedMs }: Pick<Debt, 'fromMs' | 'penalisedMs'>,
      ) => {
        const drained = countRetentionMs(policy, gossipIntervalMs) * ratePerMs(policy)
        const paid = (world.nowMs - penalisedMs) * ratePerMs(policy)
        const owedMax = Math.min(drained - paid, DEBT_BURSTS_MAX * policy.burst)
        const kept = Math.min(level, policy.burst + owedMax)
        if (kept <= policy.burst) debts.delete(key)
        else debts.set(key, { policy, level: kept, atMs: world.nowMs, fromMs, penalisedMs })
      }
      const changeLimits = (key: ReferenceKey, policies: readonly LimitPolicy[]) => {
        const [debt, policy] = [debts.get(key), bucketOf(policies)]
        debts.delete(key)
        if (!debt || !policy || ratePerMs(policy) > ratePerMs(debt.policy)) return
        const level = levelAt(debt, world.nowMs)
        keep(key, policy, Math.min(level, policy.burst + level - debt.policy.burst), debt)
      }
      const check = (key: ReferenceKey, debt: Debt, entry: Admission) => {
        const { policy } = debt
        const owed = levelAt(debt, entry.atMs + key.slotMs(entry)) - policy.burst
        const bound = allowances.since(debt.fromMs, key)
        if (owed <= bound + ratePerMs(policy)) return
        // A refund of the same turn may have come first, and be reported last.
        world.scheduleAt(entry.atMs, () => {
          if (debts.get(key) !== debt) return
          report(`${entry.node} admitted ${key.name}, which owes ${owed.toFixed(2)}`, key.name)
        })
      }
      return {
        onFault({ type }) {
          if (ORDERLY_FAULTS.includes(type)) return
          mayLoseCounts = true
          debts.clear()
        },
        onInterval() {
          mayLoseCounts &&= !timeline.isSteady
        },
        onRuleChange(_, { name, limits }) {
          for (const key of [...debts.keys()]) {
            if (key.rule === name && key.limits === undefined) changeLimits(key, limits)
          }
        },
        onClaim(entry) {
          const key = model.keyOf(entry)
          changeLimits(key, key.policies)
        },
        onAdjustment(entry) {
          const key = model.keyOf(entry)
          const policy = bucketOf(key.policies)
          if (policy === undefined) return
          const isKnown = !mayLoseCounts && rules.has(key.rule)
          if (entry.action === 'penalise')
            judges(isKnown && allowances.since(entry.atMs, key) < policy.burst)
          if (!isKnown) return
          const recent = allowances.recentOf(key)
          const debt = debts.get(key)
          const admitted = Math.min(policy.burst, recent.use.meters[0]?.admittedAt(entry.atMs) ?? 0)
          const isNew =
            debt === undefined || (entry.action === 'penalise' && debt.fromMs < recent.fromMs)
          const level = isNew ? admitted : levelAt(debt, entry.atMs)
          const { fromMs } = isNew ? recent : debt
          if (entry.action === 'penalise')
            keep(key, policy, level + entry.cost, { fromMs, penalisedMs: world.nowMs })
          else if (entry.action === 'refund' && debt) keep(key, policy, level - entry.cost, debt)
          else if (entry.action === 'reset') debts.delete(key)
        },
        onAdmission(entry) {
          if (debts.size === 0 || entry.lease !== undefined) return
          const key = model.keyOf(entry)
          const debt = debts.get(key)
          if (debt !== undefined) check(key, debt, entry)
        },
      }
    },
  }
}

function levelAt({ policy, level, atMs }: Debt, nowMs: number): number {
  return Math.max(0, level - ratePerMs(policy) * (nowMs - atMs))
}

function bucketOf([first, ...others]: readonly LimitPolicy[]): LimitPolicy | undefined {
  return first !== undefined && others.length === 0 && isDraining(first) ? first : undefined
}
