import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { fold, lowestFold, type Meter } from '../../crdt/fold.ts'
import { oldestLive, SlicedCounters, sliceAt } from '../../crdt/sliced-counter.ts'
import { createLimit, type Limit } from '../../src/core/limiter/limit.ts'
import { outcomeOf } from '../support/property-outcome.ts'
import { propertyRuns } from '../support/property-runs.ts'

const ACTORS = [0, 1, 2]

interface Admission {
  readonly atMs: number
  /** The time of the admission by the actor's clock. */
  readonly writtenMs: number
  readonly actor: number
  readonly tokens: number
}

/** A limit, admissions in order of time, and the time of the fold. */
interface History {
  readonly limit: Limit
  readonly nowMs: number
  readonly admissions: readonly Admission[]
}

const limits = fc
  .record({
    count: fc.oneof(fc.integer({ min: 1, max: 1_000 }), fc.constantFrom(7, 100, 6_000)),
    periodMs: fc.oneof(
      fc.integer({ min: 1, max: 5_000 }),
      fc.constantFrom(1_000, 60_000, 3_600_000),
    ),
    burst: fc.integer({ min: 1, max: 500 }),
  })
  .map(({ count, periodMs, burst }) => createLimit({ rate: { count, periodMs }, burst }, 500))

/** One future admission: how far back it is, in windows, and its size relative to the usual one. */
const event = fc.record({
  age: fc.double({ min: 0, max: 2, noNaN: true }),
  actor: fc.constantFrom(...ACTORS),
  share: fc.double({ min: 0, max: 1, noNaN: true }),
})

/** A few admissions at any time, of any size up to the burst. */
const sparse = fc
  .array(event, { maxLength: 40 })
  .map((events) => events.map(({ age, actor, share }) => ({ age, actor, bursts: share ** 3 })))

/**
 * One admission in each of many equal periods, of about what drains meanwhile: a key under full
 * load.
 */
const BUSY_EVENTS = 60
const busy = fc
  .tuple(
    fc.array(event, { minLength: BUSY_EVENTS, maxLength: BUSY_EVENTS }),
    fc.double({ min: 0.8, max: 1.5, noNaN: true }),
  )
  .map(([events, intensity]) =>
    events.map(({ age, actor, share }, at) => ({
      age: (2 * at + age) / BUSY_EVENTS,
      actor,
      bursts: intensity * (share + 0.5) * (4 / BUSY_EVENTS),
    })),
  )

/**
 * Admissions over two windows, the older half so that there is history before the horizon. Before
 * the horizon, only admissions that fit the burst are generated, which is the only assumption of
 * the fold. After it any admission is generated, including overshoot. With `clockAheadMsMax` the
 * actors' clocks run ahead of the true time.
 */
function histories(clockAheadMsMax = 0): fc.Arbitrary<History> {
  return fc
    .record({
      limit: limits,
      offsetShare: fc.double({ min: 0, max: 0.999, noNaN: true }),
      aheadMs: fc.tuple(...ACTORS.map(() => fc.nat(clockAheadMsMax))),
      events: fc.oneof(sparse, busy),
    })
    .map(({ limit, offsetShare, aheadMs, events }) => {
      const { sliceMs, slices, policy } = limit
      const nowMs = (startSlice(limit) + 1) * sliceMs - 1 - Math.floor(offsetShare * sliceMs)
      const admissions = events
        .map(({ age, actor, bursts }) => {
          const atMs = nowMs - Math.floor(age * slices * sliceMs)
          const tokens = Math.max(1, Math.round(bursts * policy.burst))
          return { atMs, writtenMs: atMs + (aheadMs[actor] as number), actor, tokens }
        })
        .sort((a, b) => a.atMs - b.atMs)
      return idealUpTo(horizon(limit, nowMs, admissions), { limit, nowMs, admissions })
    })
}

/** Today, or a date at which the stored 32 bits of a slice wrap around, if there is one. */
function startSlice({ sliceMs }: Limit): number {
  const today = Math.floor(1_764_000_000_000 / sliceMs)
  return sliceMs < 2_000 && sliceMs % 2 === 0 ? 2 ** 32 + 3 : today
}

function horizon(limit: Limit, nowMs: number, admissions: readonly Admission[]): number {
  const newestMs = Math.max(nowMs, ...admissions.map(({ writtenMs }) => writtenMs))
  return oldestLive(limit, sliceAt(limit, newestMs)) * limit.sliceMs
}

/** Drops the admissions before `untilMs` that an ideal limiter would have refused. */
function idealUpTo(untilMs: number, { limit, nowMs, admissions }: History): History {
  const admitted: Admission[] = []
  for (const admission of admissions) {
    const { atMs } = admission
    const level = trueLevel({ limit, nowMs: atMs, admissions: [...admitted, admission] })
    if (atMs >= untilMs || level <= limit.capacityUnits) admitted.push(admission)
  }
  return { limit, nowMs, admissions: admitted }
}

/** The exact meter, event by event, in integer units. The fold must never be below it. */
function trueLevel({ limit, nowMs, admissions }: History): number {
  let level = 0
  let cursorMs = Number.NEGATIVE_INFINITY
  for (const { atMs, tokens } of admissions) {
    level = Math.max(0, level - limit.drainPerMs * (atMs - cursorMs)) + tokens * limit.tokenUnits
    cursorMs = atMs
  }
  return Math.max(0, level - limit.drainPerMs * (nowMs - cursorMs))
}

function countersOf({ limit, admissions }: History): SlicedCounters {
  const counters = new SlicedCounters(limit, ACTORS.length)
  for (const { actor, writtenMs, tokens } of admissions) {
    counters.add(actor, sliceAt(limit, writtenMs), tokens)
  }
  return counters
}

type Fold = (counters: SlicedCounters, meter: Meter, nowMs: number) => number

const productionFold: Fold = (counters, meter, nowMs) => fold(counters, ACTORS, meter, nowMs)

/** The same fold with configurable variants. Also returns whether it reached 0. */
interface Variant {
  readonly startEmpty: boolean
  readonly addFirst: boolean
  readonly ignoreAhead: boolean
}

const CORRECT: Variant = { startEmpty: false, addFirst: false, ignoreAhead: false }

function referenceFold(
  counters: SlicedCounters,
  meter: Meter,
  nowMs: number,
  { startEmpty, addFirst, ignoreAhead }: Variant,
): { level: number; touchedZero: boolean } {
  const { slicing } = counters
  const current = sliceAt(slicing, nowMs)
  const heads = ACTORS.map((actor) => counters.newest(actor, current))
  const held = heads.filter((head, actor) => counters.count(actor, head) > 0)
  const newest = ignoreAhead ? current : Math.max(current, ...held)
  let level = startEmpty ? 0 : meter.capacityUnits
  let touchedZero = false
  for (let slice = oldestLive(slicing, newest); slice <= newest; slice++) {
    const fromMs = Math.min(slice * slicing.sliceMs, nowMs)
    const drained = meter.drainPerMs * (Math.min((slice + 1) * slicing.sliceMs, nowMs) - fromMs)
    const counts = ACTORS.map((actor) => counters.count(actor, slice))
    const added = counts.reduce((sum, count) => sum + count, 0) * meter.tokenUnits
    if (addFirst) level = Math.max(0, level + added - drained)
    else {
      touchedZero ||= level <= drained
      level = Math.max(0, level - drained) + added
    }
  }
  return { level, touchedZero }
}

function variantFold(variant: Partial<Variant>): Fold {
  return (counters, meter, nowMs) =>
    referenceFold(counters, meter, nowMs, { ...CORRECT, ...variant }).level
}

function neverBelowTrueLevel(folding: Fold, clockAheadMsMax = 0): fc.Property<[History]> {
  return fc.property(
    histories(clockAheadMsMax),
    (history) => folding(countersOf(history), history.limit, history.nowMs) >= trueLevel(history),
  )
}

describe('a fold of sliced counters', () => {
  it('is never below the true level of its admissions (invariant 5)', async () => {
    await fc.assert(neverBelowTrueLevel(productionFold), { numRuns: propertyRuns(2_000) })
  })

  it("is never below the true level even if the actors' clocks run ahead", async () => {
    await fc.assert(neverBelowTrueLevel(productionFold, 1_000), { numRuns: propertyRuns(2_000) })
  })

  it('is above the true level by at most one slice of drain if it reached zero, otherwise by the burst (invariant 6)', async () => {
    const seen = { touched: 0, not: 0 }
    const bounded = fc.property(histories(), (history) => {
      const { limit, nowMs } = history
      const counters = countersOf(history)
      const { level, touchedZero } = referenceFold(counters, limit, nowMs, CORRECT)
      expect(productionFold(counters, limit, nowMs)).toBe(level)
      const bound = touchedZero ? limit.drainPerMs * limit.sliceMs : limit.capacityUnits
      expect(level - trueLevel(history)).toBeLessThanOrEqual(bound)
      seen[touchedZero ? 'touched' : 'not'] += 1
    })
    await fc.assert(bounded, { numRuns: 2_000 })
    expect(Math.min(seen.touched, seen.not)).toBeGreaterThan(50)
  })

  it('is equal for equal counts, however they arrived', async () => {
    const pure = fc.property(
      histories(1_000),
      fc.shuffledSubarray(ACTORS, { minLength: 3 }),
      (history, order) => {
        const { limit, nowMs } = history
        const counters = countersOf(history)
        const level = productionFold(counters, limit, nowMs)
        expect(productionFold(counters, limit, nowMs)).toBe(level)
        const copy = new SlicedCounters(limit, ACTORS.length)
        const current = sliceAt(limit, nowMs)
        for (const [at, actor] of order.entries()) {
          for (let age = -limit.slices; age < 2 * limit.slices; age++) {
            copy.raise(at, current - age, counters.count(actor, current - age))
          }
        }
        expect(productionFold(copy, limit, nowMs)).toBe(level)
      },
    )
    await fc.assert(pure, { numRuns: propertyRuns(500) })
  })

  it('without counts is zero, because the window is longer than the burst takes to drain', async () => {
    await fc.assert(
      fc.property(limits, (limit) => {
        const nowMs = (startSlice(limit) + 1) * limit.sliceMs - 1
        expect(productionFold(new SlicedCounters(limit, ACTORS.length), limit, nowMs)).toBe(0)
      }),
    )
  })
})

describe('the property that a fold is never below the true level', () => {
  const seeded = { numRuns: 2_000, seed: 1 }

  it('holds for the correct fold', async () => {
    expect((await outcomeOf(neverBelowTrueLevel(variantFold({}), 1_000), seeded)).failed).toBe(
      false,
    )
  })

  it.each([
    ['starts with an empty meter', { startEmpty: true }, 0],
    ['adds before it drains', { addFirst: true }, 0],
    ['ignores slices ahead of its clock', { ignoreAhead: true }, 1_000],
  ])('fails for a fold that %s', async (_, variant, clockAheadMsMax) => {
    const property = neverBelowTrueLevel(variantFold(variant), clockAheadMsMax)
    expect((await outcomeOf(property, seeded)).failed).toBe(true)
  })
})

describe('the lowest fold', () => {
  const lowestOf = (history: History) =>
    lowestFold(countersOf(history), ACTORS, history.limit, history.nowMs)

  it('is never above the true level', async () => {
    const isSafe = (history: History) => lowestOf(history) <= trueLevel(history)
    await fc.assert(fc.property(histories(), isSafe), { numRuns: propertyRuns(200) })
  })

  it('lacks at most what drains in one slice if the bucket was empty at the horizon', async () => {
    const isTight = ({ limit, nowMs, admissions }: History) => {
      const sinceMs = horizon(limit, nowMs, admissions)
      const recent = { limit, nowMs, admissions: admissions.filter(({ atMs }) => atMs >= sinceMs) }
      return lowestOf(recent) >= trueLevel(recent) - limit.drainPerMs * limit.sliceMs
    }
    await fc.assert(fc.property(histories(), isTight), { numRuns: propertyRuns(200) })
  })
})
