import { LEASE_MS } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { limitsName } from '../../../src/core/limiter/tables/limits-name.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import { sliceStartMs } from '../model/count-retention.ts'
import { isDraining } from '../model/meter.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

interface IssuedLease {
  readonly issuer: NodeId
  readonly atMs: number
  readonly untilMs: number
  readonly tokens: number
  /** The limits of the key when the lease was issued. */
  readonly limits: readonly LimitPolicy[] | undefined
  tokensLeft: number
}

/**
 * Invariant 26: leases are respected. Each token that a node admits without asking the owner comes
 * from an issued lease that has not expired. Leases that expire first are spent first.
 *
 * No lease lasts longer than `LEASE_MS`. A lease is spent in the window in which it was issued;
 * for windows that may begin at any time, in the same slice. A node never has more than half of a
 * burst leased out. If a late request with former limits reaches it, earlier leases count as used.
 *
 * Times are not checked if clocks change while nodes run, and windows are not checked if nodes
 * disagree about them. A slow node reports its leases later than it issues them.
 */
export const leaseLimits: Oracle = {
  invariant: 26,
  name: 'leases are respected',
  watch(context) {
    const { world, timeline, model, judges, report } = context
    const issued = new Map<NodeId, Map<string, IssuedLease[]>>()
    /** When a node has given a key other limits. */
    const claimedMs = new Map<string, number>()
    const leasesOf = (node: NodeId, name: string) => issued.get(node)?.get(name) ?? []
    return {
      onNodeStart: (node) => issued.delete(node),
      onClaim: ({ node, rule, key, atMs }) => claimedMs.set(`${node} ${rule}/${key}`, atMs),
      onLeaseIssued(entry) {
        const { node: issuer, cost: tokens, lease, atMs, limits } = entry
        if (lease?.type !== 'issued') return
        const { to, forMs } = lease
        const { name, policies } = model.keyOf(entry)
        if (forMs > LEASE_MS)
          report(`${issuer} leased ${tokens} of ${name} to ${to} for ${forMs} ms`)
        const held = issued.get(to) ?? new Map<string, IssuedLease[]>()
        const active = leasesOf(to, name).filter(({ untilMs }) => untilMs > atMs)
        active.push({ issuer, atMs, untilMs: atMs + forMs, tokens, tokensLeft: tokens, limits })
        issued.set(to, held.set(name, active))
        const leases = world.nodeIds.flatMap((id) => leasesOf(id, name))
        const sinceMs = claimedMs.get(`${issuer} ${name}`) ?? 0
        const leased = leases.filter((one) => {
          const isCounted = one.untilMs > atMs && one.atMs >= sinceMs
          return one.issuer === issuer && isCounted && one.limits === limits
        })
        const sum = leased.reduce((all, one) => all + one.tokens, 0)
        const burst = Math.min(...policies.map((one) => one.burst))
        if (judges(!timeline.rulesDiffer && !timeline.wasSlow(issuer)) && sum > burst / 2) {
          report(`${issuer} has leased ${sum} of ${name}, more than half of ${burst}`)
        }
      },
      onAdmission(entry) {
        if (entry.lease?.type !== 'spent') return
        const { name, policies } = model.keyOf(entry)
        let unleased = entry.cost
        const candidates = leasesOf(entry.node, name).sort(
          (one, other) => one.untilMs - other.untilMs,
        )
        for (const lease of candidates) {
          if (!hasLimitsOf(context, lease, entry)) continue
          if (!isLeaseUsable(context, lease, entry, policies)) continue
          const spent = Math.min(unleased, lease.tokensLeft)
          lease.tokensLeft -= spent
          unleased -= spent
        }
        if (unleased > 0)
          report(`${entry.node} admitted ${unleased} of ${name} without a valid lease`)
      },
    }
  },
}

/** Tokens that drain while a lease lasts, until its issuer considers it expired. */
export function drainedInLease(policy: LimitPolicy): number {
  const { count, periodMs } = policy.rate
  return isDraining(policy) ? ((LEASE_MS + EXPIRY_STEP_MS) * count) / periodMs : 0
}

/** Leases expire in steps of 10 ms, after the last whole millisecond in which they may be spent. */
const EXPIRY_STEP_MS = 11

/**
 * Whether the lease was issued under the limits of the admission. If the limits of a key equal those of
 * its rule, a forwarded check names them, but the answer of the node does not.
 */
function hasLimitsOf(
  { experiment }: OracleContext,
  { limits }: IssuedLease,
  entry: Admission,
): boolean {
  if (limits === entry.limits) return true
  if (limits === undefined || entry.limits !== undefined) return false
  const { rule, ruleLimits = experiment.rules.find(({ name }) => name === rule)?.limits } = entry
  return ruleLimits !== undefined && limitsName(rule, limits) === limitsName(rule, ruleLimits)
}

function isLeaseUsable(
  { experiment, timeline }: OracleContext,
  { atMs, untilMs }: IssuedLease,
  entry: Admission,
  policies: readonly LimitPolicy[],
): boolean {
  const { faults } = experiment
  const isClockChanged =
    'clockDriftsPpm' in experiment || faults.some(({ type }) => type === 'clock-step')
  if (isClockChanged || timeline.wasSlow(entry.node)) return true
  if (entry.atMs >= untilMs) return false
  if (timeline.clocksDiffer) return true
  return policies.every((policy) => {
    if (isDraining(policy)) return true
    return sliceStartMs(policy, Math.floor(atMs)) === sliceStartMs(policy, Math.floor(entry.atMs))
  })
}
