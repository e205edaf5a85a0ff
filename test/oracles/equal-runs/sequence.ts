import type { Random } from '../../../cluster/random.ts'
import type { Limit } from '../../model/limit.ts'

/** How the second run differs from the first, which has a plain rule, reloads and plain checks. */
export const VARIANTS = [
  'one tier',
  'one tier, together',
  'rolling restart',
  'restart from disk',
  'other order',
  'all',
] as const
export type Variant = (typeof VARIANTS)[number]

export interface Request {
  readonly action: 'check' | 'refund' | 'penalise'
  readonly cost: number
  readonly node: number
}

/** A new file. In the variant `other order`, each one swaps the lines of the limits. */
export interface Change {
  readonly action: 'change'
  readonly limits: readonly Limit[]
  readonly isOverride: boolean
}

export type Step = Request | Change

export interface Sequence {
  readonly variant: Variant
  readonly nodes: number
  readonly key: string
  /** Whether tokens return during the sequence. Then the waits in the answers are compared, too. */
  readonly isTimed: boolean
  readonly limits: readonly Limit[]
  readonly steps: readonly Step[]
}

type Kind = (count: number, period: string) => Limit
const PERMITS: Kind = (count, expires) => ({ algorithm: 'concurrency', count, expires })
const RATES: readonly Kind[] = [
  (count, period) => ({ rate: `${count}/${period}` }),
  (count, period) => ({ algorithm: 'sliding-window', rate: `${count}/${period}` }),
  (count, period) => ({ algorithm: 'fixed-window', rate: `${count}/${period}` }),
  (count, period) => ({
    algorithm: 'fixed-window',
    opens: 'first-hit',
    rate: `${count}/${period}`,
  }),
  (count) => ({ algorithm: 'calendar-window', rate: `${count}/month` }),
]
const COUNTS = [60, 80, 100]
const COST_MAX = 40
const STEPS = 20

/** Unlike those of the sum oracle, these sequences have two limits, permits, debts and refills. */
export function drawSequence(random: Random, variant: Variant, size?: number): Sequence {
  const oneOf = <Item>(items: readonly Item[]) => items[random.nextInt(items.length)] as Item
  const isRestart = variant.includes('restart')
  const nodes = size ?? (variant === 'rolling restart' ? 3 : oneOf([1, 3]))
  // A tier gives the key another owner, which decides a millisecond earlier or later. After a restart or
  // a change, "nodes know the times of earlier use only by slices".
  const hasEqualTimes = !isRestart && (variant !== 'one tier' || nodes === 1)
  const isTimed = hasEqualTimes && oneOf([true, false])
  const hasChanges = !isTimed || variant === 'all' || variant === 'one tier'
  const lines = Array.from({ length: variant === 'other order' ? 2 : oneOf([1, 2]) }, (_, at) => ({
    kind: at === 1 && oneOf([true, false]) ? PERMITS : oneOf(RATES),
    period: oneOf(isTimed ? ['4s', '4s', '10s'] : ['30d', '30d', '60d']),
    count: oneOf(COUNTS),
  }))
  const written = () => lines.map(({ kind, count, period }) => kind(count, period))
  // "Permits of `concurrency` do not move", and use that moves "counts from the time of the move".
  const hasOverrides =
    variant !== 'one tier' || (!isTimed && lines.every(({ kind }) => kind !== PERMITS))
  const limits = written()
  const steps = Array.from({ length: STEPS }, (): Step => {
    if (hasChanges && random.nextInt(8) === 0) {
      // "A node that restarts knows only the present limits", so these do not fall.
      for (const line of lines)
        line.count = isRestart ? line.count + oneOf([0, 20]) : oneOf([line.count, ...COUNTS])
      return {
        action: 'change',
        limits: written(),
        isOverride: hasOverrides && oneOf([true, false, false]),
      }
    }
    const action = oneOf([
      'check',
      'check',
      'check',
      'check',
      'check',
      'refund',
      'refund',
      'penalise',
    ] as const)
    const cost = action === 'check' && random.nextInt(5) === 0 ? 0 : 1 + random.nextInt(COST_MAX)
    return { action, cost, node: random.nextInt(nodes) }
  })
  return { variant, nodes, key: `key-${random.nextInt(1_000)}`, isTimed, limits, steps }
}
