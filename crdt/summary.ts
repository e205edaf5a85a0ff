import {
  type Actor,
  countsDebts,
  debtActorsOf,
  incarnationAt,
  type NodeId,
  startOfIncarnation,
} from './node-id.ts'

/**
 * A G-Counter has an entry for each process that has ever written to it. A summary replaces those of
 * processes that have ended. It is an actor that stands for all processes with a start in a range of
 * time, so every node can tell which entries it contains, and counts none of them twice.
 */

/** The starts from `fromMs` on, and before `toMs`. */
export interface StartRange {
  readonly fromMs: number
  readonly toMs: number
}

/** What an actor stands for. That of a single process is the millisecond of its start. */
export interface Scope extends StartRange {
  readonly isSummary: boolean
  /** Admissions, credits, debts and credits of debts have separate summaries. */
  readonly kind: number
  /** A summary of the processes of a lost cluster, from a backup. Compaction leaves it as it is. */
  readonly isRestored: boolean
}

const SUMMARY_NODE = /^(former|restored):([1-9]\d{0,14})$/

/** The name under which operators see the counts of summaries. */
export const SUMMARY_NAME = 'former nodes'

/** The summary of a range, for counts of the same kind as those of `like`. */
export function summaryOf(
  { fromMs, toMs, isRestored }: StartRange & Pick<Scope, 'isRestored'>,
  like: Actor,
): Actor {
  const node = `${isRestored ? 'restored' : 'former'}:${fromMs}` as NodeId
  const plain = { node, incarnation: incarnationAt(toMs, 0) }
  const actor = countsDebts(like) ? (debtActorsOf(plain)[0] as Actor) : plain
  return like.credit ? { ...actor, credit: true } : actor
}

export function scopeOf(actor: Actor): Scope {
  const startMs = startOfIncarnation(actor.incarnation)
  const kind = (actor.credit ? 1 : 0) + (countsDebts(actor) ? 2 : 0)
  const [, origin, from = startMs] = SUMMARY_NODE.exec(actor.node) ?? []
  const fromMs = Number(from)
  const isSummary = fromMs < startMs
  return isSummary
    ? { fromMs, toMs: startMs, isSummary, kind, isRestored: origin === 'restored' }
    : { fromMs: startMs, toMs: startMs + 1, isSummary, kind, isRestored: false }
}

/** Whether the counts of two different actors may contain the same tokens. */
export function overlap(a: Scope, b: Scope): boolean {
  return (a.isSummary || b.isSummary) && a.kind === b.kind && a.fromMs < b.toMs && b.fromMs < a.toMs
}

/** The order for `distinctSum`. */
export function compareScopes(a: Scope, b: Scope): number {
  return a.toMs - b.toMs || Number(a.isSummary) - Number(b.isSummary)
}

/**
 * The largest sum of counts that do not overlap (weighted interval scheduling). For example, a summary
 * of 5 and two of its processes with 3 and 4 give 7. `scopes` are of one kind, and sorted.
 */
export function distinctSum(scopes: readonly Scope[], countAt: (index: number) => number): number {
  const sums = [0]
  for (const [index, scope] of scopes.entries()) {
    let before = index
    while (scope.isSummary && before > 0 && (scopes[before - 1] as Scope).toMs > scope.fromMs)
      before -= 1
    sums.push(Math.max(sums[index] as number, (sums[before] as number) + countAt(index)))
  }
  return sums[scopes.length] as number
}
