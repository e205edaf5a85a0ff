import type { LimitView } from '../../../control/managed/views/limit-view.ts'
import { laterText, limitsText, namesOf } from '../../../control/managed/views/limits-text.ts'
import type { LimitImpact } from '../../../insight/keys/top/limit-impact.ts'

export const HEADING = ['RULE', 'KEY', 'LIMITS', 'UNTIL', 'CHANGED', 'BY', 'REASON', 'ID']

export function rowOf(limit: LimitView): string[] {
  const { id, limits = limit, author, changed, reason, problem, origin } = limit
  const { expires, removed } = limit as { readonly expires?: string; readonly removed?: true }
  const warning = problem === undefined ? '' : `WARNING: ${problem}`
  const later = limit.afterwards ? `, then ${laterText(limit.afterwards)}` : ''
  const notes = [warning, reason].filter((text) => text !== '')
  // A removal says whose limits it removed only as long as the history has them.
  const { target, key } = namesOf(limit)
  return [
    target ?? '(unknown)',
    key ?? (target === undefined ? '(unknown)' : '*'),
    // A removal has the properties of what it removed.
    removed ? '-' : limitsText(limits) + regionsText(limit) + billingText(limit),
    removed || !(expires || later) ? '-' : (expires ?? 'its removal') + later,
    changed || '-',
    origin === 'file' ? 'rules file' : author || '-',
    notes.join('; ') || '-',
    id,
  ]
}

function regionsText({ per, limits_per_region: besides }: LimitView): string {
  if (per !== undefined) return ' per region'
  return besides === undefined ? '' : `; ${limitsText(besides)} per region`
}

function billingText({ billing_day: day }: LimitView): string {
  return day === undefined ? '' : `, billing day ${day}`
}

export function impactText({ keys, refused }: LimitImpact): string {
  return keys === 0
    ? 'no key has used this rule in the last 5 minutes'
    : `of the ${keys} most active keys, ${refused} would be refused now`
}
