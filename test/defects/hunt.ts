import type { Violation } from '../../sim/checkers/oracle.ts'
import { examine, type Trial, trialsOf } from './examine.ts'

// Runs in its own process, inside a build that may have a defect. It tries one seed after another
// until it finds a violation that the build without defects does not have. It prints one line of
// JSON.

export interface Hunt {
  /** It has caught the defect before, so it usually ends the hunt. */
  readonly first?: Trial | undefined
  /** The scenarios to try next. */
  readonly likely: readonly string[]
  readonly seeds: number
  /** See `Defect.invariant`. */
  readonly invariant?: number | undefined
  /** The URL of `examine` in a build without defects. Without it every violation counts. */
  readonly sound?: string
}

export interface Found {
  readonly trial: Trial
  readonly violation: Violation
}

export interface Hunted {
  readonly found: readonly Found[]
  readonly runs: number
  /** Violations that also occur without the defect, so they prove nothing. */
  readonly unsound: readonly Found[]
}

type Examine = typeof examine

async function examineOf(url: string | undefined): Promise<Examine | undefined> {
  if (url === undefined) return undefined
  const build: unknown = await import(url)
  return (build as { readonly examine: Examine }).examine
}

function* trialsInOrder({ first, likely, seeds }: Hunt): Generator<Trial> {
  if (first !== undefined) yield first
  for (let seed = 1; seed <= seeds; seed++) yield* trialsOf(seed, likely)
}

async function hunt(wish: Hunt): Promise<Hunted> {
  const { invariant, sound } = wish
  const examineSound = await examineOf(sound)
  const unsound: Found[] = []
  const found: Found[] = []
  let runs = 0
  for (const trial of trialsInOrder(wish)) {
    runs += 1
    const violations = examine(trial).filter(
      (one) => one.invariant === (invariant ?? one.invariant),
    )
    if (violations.length === 0) continue
    const known = new Set(examineSound?.(trial).map(({ oracle }) => oracle))
    for (const violation of violations) {
      const isNew = !known.has(violation.oracle)
      ;(isNew ? found : unsound).push({ trial, violation })
      if (isNew && examineSound !== undefined) return { found, runs, unsound }
    }
  }
  return { found, runs, unsound }
}

const wish: unknown = JSON.parse(process.argv[2] ?? '')
console.log(JSON.stringify(await hunt(wish as Hunt)))
