import { quote } from '../../../base/documents/diagnostic.ts'
import type { EntryWrite } from '../../store/entry-store.ts'
import { describeTarget } from '../limit-entry.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { type Grant, targetOfGrant } from './grant.ts'
import { canRaise } from './grant-period.ts'

/** A grant as the API and the command line show it, with its last change. */
export interface GrantView extends Omit<Grant, 'revoked'> {
  /** `inactive`: at present, the key has no limit with its period. */
  readonly state: 'active' | 'inactive' | 'ended' | 'revoked'
  readonly reason: string
  readonly author: string
  /** In UTC. */
  readonly changed: string
}

export interface GrantFilter {
  readonly rule?: string | undefined
  /** With a key, the list also has the grants that have ended or are revoked. */
  readonly key?: string | undefined
  /** The `next` of the page before, from the same node. */
  readonly after?: string | undefined
  readonly limit: number
}

export interface GrantPage {
  readonly grants: readonly GrantView[]
  /** Absent on the last page. */
  readonly next?: string
}

export function grantViewOf(
  { revoked, ...stored }: Grant,
  write: EntryWrite,
  limits: ManagedLimits,
): GrantView {
  const { reason, author, stamp } = write
  const grant = { ...stored, expires: endOf(stored, write.id, limits) }
  const state = revoked ? 'revoked' : stateOf(grant, limits)
  return {
    ...grant,
    state,
    reason,
    author,
    changed: new Date(stamp.timestamp.wallMs).toISOString(),
  }
}

/** Later than `expires` if this node has seen that a new billing day lengthens the period. */
export function endOf({ expires }: Grant, entryId: string, { grants }: ManagedLimits): string {
  return new Date(grants.all.get(entryId)?.endMs ?? expires).toISOString()
}

function stateOf(grant: Grant, limits: ManagedLimits): GrantView['state'] {
  if (Date.parse(grant.expires) <= limits.nowMs()) return 'ended'
  return canRaise(limits, grant) ? 'active' : 'inactive'
}

/** `grant "ticket-7" for key "acme" of rule api` */
export function describeGrant(grant: Pick<Grant, 'id' | 'rule' | 'key' | 'key_hash'>): string {
  return `grant ${quote(grant.id)} for ${describeTarget(targetOfGrant(grant))}`
}

export function describeAmount({ amount, per, expires }: Grant): string {
  return `${amount} more in the ${per} that ends at ${expires}`
}

export function listGrants(limits: ManagedLimits, filter: GrantFilter): GrantPage {
  const { rule, key, after, limit } = filter
  const { all, rules } = limits.grants
  const nowMs = limits.nowMs()
  const start = Number(after ?? 0)
  const grants: GrantView[] = []
  let position = 0
  const candidates =
    key === undefined ? all.values() : [...rules.values()].flatMap((one) => one.list(key))
  for (const { entryId, grant, endMs } of candidates) {
    if (position++ < start || grant.rule !== (rule ?? grant.rule)) continue
    if (key === undefined && (grant.revoked || endMs <= nowMs)) continue
    if (grants.length === limit) return { grants, next: `${position - 1}` }
    grants.push(grantViewOf(grant, limits.store.get(entryId) as EntryWrite, limits))
  }
  return { grants }
}
