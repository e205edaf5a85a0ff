import type { Oracle, OracleContext } from './oracle.ts'

/** How many of its cases an oracle has judged. A run without violations says nothing about the others. */
export interface JudgedShare {
  readonly invariant: number
  /** The name of the oracle, with the kind of cases if it has several. */
  readonly oracle: string
  cases: number
  judged: number
}

/** Returns the function with which an oracle counts its cases. It adds their shares to `shares`. */
export function caseCounter(
  { invariant, name }: Oracle,
  shares: JudgedShare[],
): OracleContext['judges'] {
  const byKind = new Map<string | undefined, JudgedShare>()
  return (isJudged, kind) => {
    let share = byKind.get(kind)
    if (share === undefined) {
      share = { invariant, oracle: kind ? `${name}: ${kind}` : name, cases: 0, judged: 0 }
      byKind.set(kind, share)
      shares.push(share)
    }
    share.cases += 1
    if (isJudged) share.judged += 1
    return isJudged
  }
}

/** Adds up the shares of several runs, in the order of the invariants. */
export function sumShares(shares: readonly JudgedShare[]): JudgedShare[] {
  const sums = new Map<string, JudgedShare>()
  for (const share of shares) {
    const { cases = 0, judged = 0 } = sums.get(share.oracle) ?? {}
    sums.set(share.oracle, { ...share, cases: cases + share.cases, judged: judged + share.judged })
  }
  return [...sums.values()].sort(
    (a, b) => a.invariant - b.invariant || (a.oracle < b.oracle ? -1 : 1),
  )
}
