import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

// What operators do during a run. Times count from when the cluster is ready.

/**
 * A node gets a file in which `rule` replaces the rule of the same name. It keeps the file over a
 * restart. When the faults end, all nodes get the last change of each rule.
 */
export interface RuleChange {
  readonly atMs: number
  /** Default: all nodes. */
  readonly node?: NodeId
  readonly rule: Rule
}

/**
 * A node applies `percent` of the limits of a rule, as if its controller had decided so. It keeps the
 * percent over a restart. When the faults end, the full limits apply.
 */
export interface PercentChange {
  readonly atMs: number
  /** Default: all nodes. */
  readonly node?: NodeId
  readonly rule: string
  /** From 1 to 100. */
  readonly percent: number
}

/** An operator resets a key at a node. Nothing happens if the node is down. */
export interface KeyReset {
  readonly atMs: number
  readonly node: NodeId
  readonly rule: string
  readonly key: string
}

/** The rules after these changes. */
export function withChangedRules(
  rules: readonly Rule[],
  changes: readonly Pick<RuleChange, 'rule'>[] = [],
): readonly Rule[] {
  return rules.map((rule) => changes.findLast((one) => one.rule.name === rule.name)?.rule ?? rule)
}

/** A rule as it begins, and after each of its changes. */
export function versionsOf(rule: Rule, changes: readonly RuleChange[] = []): readonly Rule[] {
  return [rule, ...changes.map((change) => change.rule).filter(({ name }) => name === rule.name)]
}

/** Like a server, a node knows the calendars even if its rules do not have them any more. */
export function calendarOptionsOf(rules: readonly Rule[]) {
  const algorithms = rules.flatMap(({ limits }) => limits.map(({ algorithm }) => algorithm))
  const calendars = algorithms.flatMap((one) =>
    one?.type === 'calendar-window' ? [one.calendar] : [],
  )
  return {
    calendarNames: calendars.map(({ name }) => name),
    createCalendar: (name: string) => calendars.find((one) => one.name === name),
  }
}
