import type { Defect, Edit } from './defect.ts'

/** A defect that most random experiments must detect, and not only one of many. */
export interface GrossError extends Defect {
  /** The least share of the experiments that detect it. */
  readonly caughtShareMin: number
  /** Only experiments in which a key changes its decider count. */
  readonly needsOwnerChange?: true
}

/** All nodes enforce this many fifths of each rate and burst. Their counts stay true. */
function scaledLimits(fifths: number): Edit[] {
  const file = 'src/core/limiter/limit.ts'
  return [
    {
      file,
      find: `const tokenUnits = rate.periodMs / divisor
  const drainPerMs = rate.count / divisor
  const capacityUnits = burst * tokenUnits`,
      replace: `const tokenUnits = (5 * rate.periodMs) / divisor
  const drainPerMs = (${fifths} * rate.count) / divisor
  const capacityUnits = (${fifths} * burst * tokenUnits) / 5`,
    },
    {
      file,
      find: 'const { rate, algorithm, burst } = policy',
      replace: `const { rate, algorithm } = policy
  const burst = policy.burst + Math.trunc((policy.burst * (${fifths} - 5)) / 5)`,
    },
  ]
}

export const GROSS_ERRORS: readonly GrossError[] = [
  {
    name: 'admits-too-much',
    breaks: 'each limit admits 20 % too much',
    edits: scaledLimits(6),
    scenarios: ['steady-tenfold'],
    caughtShareMin: 0.8,
  },
  {
    name: 'refuses-too-much',
    breaks: 'each limit refuses 20 % of what it should admit',
    edits: scaledLimits(4),
    scenarios: ['steady-tenfold'],
    caughtShareMin: 0.8,
  },
  {
    name: 'new-owner-forgets',
    breaks: 'a node that takes over a key forgets all its counts',
    edits: [
      {
        file: 'src/core/limiter/store/key-store.ts',
        find: '  clearElsewhere(key: number): void {',
        replace: `  forgetCounts(key: number, nowMs: number): void {
    const { debits, credits } = this.rows(key)
    if (debits.some((row) => ![SELF, ELSEWHERE].includes(this.table.actor(row)))) {
      for (const row of [...debits, ...credits]) {
        this.#memory.actors.retain(this.table.actor(row))
        clearRow(this, row, nowMs)
      }
    }
  }
  clearElsewhere(key: number): void {`,
      },
      {
        file: 'src/core/limiter/level/take-over.ts',
        find: 'startBuckets(store: KeyStore, row: number, nowMs: number): void {',
        replace: `startBuckets(store: KeyStore, row: number, nowMs: number): void {
  store.forgetCounts(row, nowMs)`,
      },
      {
        file: 'src/core/limiter/level/transfer.ts',
        find: 'store.table.setFlag(row, ACTING)',
        replace: `store.table.clearFlag(row, ACTING)
  decideFromNowOn(store, row, nowMs)`,
      },
    ],
    scenarios: ['kill-owner'],
    caughtShareMin: 0.5,
    needsOwnerChange: true,
  },
]
