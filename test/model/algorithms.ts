import { calendarUnitEndMs } from './calendar-unit.ts'
import { burstOf, isBucket, type Limit, rateOf, sliceMs } from './limit.ts'
import { appliedTo, type Range, type Reading, type Use } from './usage-log.ts'

// Each algorithm is one function: which tokens are in use at a time, if the log is all that has
// happened. Everything that an answer says follows from this.

/** Tokens in use, and the time until no more than `most` are. */
export interface Level {
  readonly tokens: number
  waitMs(most: number): number
}

/** Returns several levels if all are possible. */
type Algorithm = (
  limit: Limit,
  log: readonly Use[],
  nowMs: number,
  reading: Reading,
) => readonly Level[]

/** Fractions of tokens are not exact. */
export const ROUNDING = 1e-9

/** Tokens of a bucket or window, and how many more other limits had admitted. */
interface Usage {
  readonly tokens: number
  readonly aboveBurst: number
}

const UNUSED: Usage = { tokens: 0, aboveBurst: 0 }

/** A limit that applied at that time is owed all tokens for which it had no room. */
function isDebt(use: Use, limit: Limit): boolean {
  return use.isForced && appliedTo(use, limit)
}

function usageAfter(use: Use, limit: Limit, before: Usage, reading: Reading): Usage {
  const tokens = use.tokens[reading.tokens]
  if (tokens < 0) {
    // The tokens that are returned first may be those that this limit does not count.
    const uncounted = reading.isStrict ? Math.min(before.aboveBurst, -tokens) : 0
    // A refund to a bucket returns the newest tokens, so a settlement may still find these.
    const stays = isBucket(limit) && use.reservedId === undefined
    return {
      tokens: Math.max(0, before.tokens + tokens + uncounted),
      aboveBurst: before.aboveBurst - (stays ? 0 : uncounted),
    }
  }
  const added = counted(use, limit, before.tokens, tokens, reading)
  const cut = appliedTo(use, limit) ? 0 : tokens - added
  return { tokens: before.tokens + added, aboveBurst: before.aboveBurst + cut }
}

/**
 * How many tokens of a use a limit counts. Use above the burst is no debt if other limits have
 * admitted it. But a window may refuse checks with cost 0 until it returns, and the debt of a former
 * bucket stays a debt in later ones.
 */
function counted(use: Use, limit: Limit, before: number, tokens: number, reading: Reading): number {
  const isCounted = reading.isStrict && !isBucket(limit) && !appliedTo(use, limit)
  if (isCounted || isDebt(use, limit)) return tokens
  const room = Math.max(0, burstOf(limit) - before)
  return Math.min(tokens, room + (isBucket(limit) ? formerDebt(use, limit, before, reading) : 0))
}

/** A bucket remembers a debt for about 2.25 refill times: for certain, it can owe two bursts. */
function formerDebt({ debt }: Use, limit: Limit, before: number, reading: Reading): number {
  if (debt === undefined) return 0
  if (reading.tokens === 'max') return debt.max
  const burst = burstOf(limit)
  return Math.min(debt.min, Math.max(0, 3 * burst - Math.max(before, burst)))
}

/** A settlement after the refill time and a second lowers only the counts, from which levels may be derived. */
function returnsRefilledTokens(use: Use, limit: Limit, log: readonly Use[]): boolean {
  if (use.reservedId === undefined || use.tokens.min >= 0) return false
  const { count, periodMs } = rateOf(limit)
  const reservedMs = log.find(({ id }) => id === use.reservedId)?.atMs.min ?? 0
  return use.atMs.max - reservedMs > (burstOf(limit) * periodMs) / count + 1_000
}

const bucket: Algorithm = (limit, log, nowMs, reading) => {
  const { count, periodMs } = rateOf(limit)
  let usage = UNUSED
  let lastMs = 0
  let formerDebts = 0
  const drainUntil = (ms: number) => {
    const drained = (Math.max(0, ms - lastMs) * count) / periodMs
    usage = { ...usage, tokens: Math.max(0, usage.tokens - drained) }
    lastMs = Math.max(ms, lastMs)
  }
  for (const use of log) {
    drainUntil(use.atMs[reading.time])
    if (reading.isStrict && returnsRefilledTokens(use, limit, log)) continue
    const isFormer = !appliedTo(use, limit) && use.tokens.max > 0
    // Other use of former limits may fill the whole burst below their debts.
    const apart = isFormer && reading.tokens === 'max' ? Math.min(formerDebts, usage.tokens) : 0
    usage = usageAfter(use, limit, { ...usage, tokens: usage.tokens - apart }, reading)
    usage = { ...usage, tokens: usage.tokens + apart }
    if (isFormer) formerDebts += use.debt?.max ?? 0
  }
  drainUntil(nowMs)
  const { tokens } = usage
  const waitMs = (most: number) => {
    return Math.max(0, Math.ceil(((tokens - most - ROUNDING) * periodMs) / count))
  }
  return [{ tokens, waitMs }]
}

/** Tokens of one window, which all return at its end. */
function windowLevel(tokens: number, leftMs: number): Level {
  return { tokens, waitMs: (most) => (tokens > most ? leftMs : 0) }
}

/** Tokens that are returned to an earlier window are not available in this one. */
function withoutLateReturns(uses: readonly Use[]): readonly Use[] {
  const ids = new Set(uses.map((use) => use.id))
  return uses.filter(({ reservedId }) => reservedId === undefined || ids.has(reservedId))
}

/** Windows that follow each other. */
function alignedWindow(endMsOf: (limit: Limit, atMs: number) => number): Algorithm {
  return (limit, log, nowMs, reading) => {
    const endMs = endMsOf(limit, nowMs)
    const uses = log.filter((use) => endMsOf(limit, use.atMs[reading.time]) === endMs)
    const { tokens } = withoutLateReturns(uses).reduce(
      (before, use) => usageAfter(use, limit, before, reading),
      UNUSED,
    )
    return [windowLevel(tokens, endMs - nowMs)]
  }
}

const fixedWindow = alignedWindow((limit, atMs) => {
  const { periodMs } = rateOf(limit)
  return (Math.floor(atMs / periodMs) + 1) * periodMs
})

const calendarWindow = alignedWindow((limit, atMs) => {
  return calendarUnitEndMs(rateOf(limit).per, limit.timezone ?? 'UTC', atMs)
})

/** A window that may have been opened by a use, which happened within a time. */
interface OpenWindow {
  readonly openedMs: Range
  readonly uses: readonly Use[]
  readonly usage: Usage
}

/** A use may have come just before the end of a window, or have opened the next one: both count. */
const firstHitWindow: Algorithm = (limit, log, nowMs, reading) => {
  const { periodMs } = rateOf(limit)
  let windows: readonly (OpenWindow | undefined)[] = [undefined]
  for (const use of log) {
    const isReturned = use.tokens.min < 0
    const opened = {
      openedMs: use.atMs,
      uses: [use],
      usage: usageAfter(use, limit, UNUSED, reading),
    }
    const possible = windows.flatMap((window) => {
      // A drain that may have taken nothing may have opened no window.
      const next = isReturned ? [undefined] : use.tokens.min === 0 ? [opened, undefined] : [opened]
      if (window === undefined || use.atMs.min >= window.openedMs.max + periodMs) return next
      const continued = continueWindow(window, use, limit, reading)
      const endMs = window.openedMs.min + periodMs
      // Former limits had no such windows. So the first one may open with any use that it still counts.
      const mayOpen = use.atMs.max >= endMs || (!appliedTo(use, limit) && nowMs >= endMs)
      return mayOpen ? [...continued, ...next] : continued
    })
    windows = [...new Set(possible)]
  }
  return windows.flatMap((window) => {
    if (window === undefined) return [windowLevel(0, 0)]
    const ends = [window.openedMs.min + periodMs, window.openedMs.max + periodMs]
    return ends.map((endMs) => windowLevel(nowMs < endMs ? window.usage.tokens : 0, endMs - nowMs))
  })
}

/** A window may end when all its tokens were returned. A drain may have added none to them. */
function continueWindow(
  window: OpenWindow,
  use: Use,
  limit: Limit,
  reading: Reading,
): readonly (OpenWindow | undefined)[] {
  const uses = [...window.uses, use]
  if (withoutLateReturns(uses).length < uses.length) return [window]
  const usage = usageAfter(use, limit, window.usage, reading)
  const continued = { ...window, uses, usage }
  if (use.tokens.min >= 0) return [continued]
  const fewest: Reading = { ...reading, tokens: 'min' }
  const left = uses.reduce((before, one) => usageAfter(one, limit, before, fewest), UNUSED)
  return left.tokens === 0 ? [continued, undefined] : [continued]
}

/** Tokens that were taken together, and return together unless some are returned earlier. */
interface Taken {
  readonly use: Use
  readonly endMs: number
  tokens: number
}

/** Also for `concurrency`, whose permits return after `expires`. */
const slidingWindow: Algorithm = (limit, log, nowMs, reading) => {
  const { periodMs } = rateOf(limit)
  const all: Taken[] = []
  for (const use of log) {
    const useMs = use.atMs[reading.time]
    const tokens = use.tokens[reading.tokens]
    if (tokens >= 0) {
      // A refused check may give these tokens back in place of its own, which are in the next slice.
      const slices = reading.isStrict ? (takesTime(use) ? 2 : 1) : 0
      all.push({ use, endMs: useMs + periodMs + slices * sliceMs(periodMs), tokens })
      continue
    }
    const held = all.filter((taken) => taken.endMs > useMs)
    if (!reading.isStrict) held.reverse()
    returnTokens(-tokens, returnable(held, use, limit, reading))
  }
  const inUse = (atMs: number) => sumOf(limit, all, atMs, reading)
  const waitMs = (most: number) => {
    const ends = [nowMs, ...all.map((taken) => taken.endMs).filter((endMs) => endMs > nowMs)]
    const endMs = ends.sort((a, b) => a - b).find((atMs) => inUse(atMs) <= most)
    return Math.ceil((endMs ?? Number.POSITIVE_INFINITY) - nowMs)
  }
  return [{ tokens: inUse(nowMs), waitMs }]
}

/**
 * Which tokens a use returns, in this order. A settlement returns those of its reservation. It may
 * return others if a refund has returned these before, or if other limits have admitted them.
 */
function returnable(
  held: readonly Taken[],
  use: Use,
  limit: Limit,
  reading: Reading,
): readonly Taken[] {
  if (use.reservedId === undefined) return held
  const reserved = held.filter((taken) => taken.use.id === use.reservedId)
  if (reading.isStrict) {
    // The age of a reservation counts from its request, so its tokens may seem to have expired.
    const sinceMs = use.atMs.max - rateOf(limit).periodMs
    return reserved.filter((taken) => !takesTime(taken.use) || taken.use.atMs.min >= sinceMs)
  }
  const isOwn = reserved.every((taken) => appliedTo(taken.use, limit))
  return isOwn ? [...reserved, ...held] : held
}

/** False in virtual time. On real nodes, a request and its decision can lie in different slices. */
function takesTime({ atMs }: Use): boolean {
  return atMs.min < atMs.max
}

function returnTokens(tokens: number, held: readonly Taken[]): void {
  let rest = tokens
  for (const taken of held) {
    const returned = Math.min(rest, taken.tokens)
    taken.tokens -= returned
    rest -= returned
  }
}

function sumOf(limit: Limit, all: readonly Taken[], atMs: number, reading: Reading): number {
  const inUse = all.filter(({ endMs }) => endMs > atMs)
  return inUse.reduce(
    (before, { use, tokens }) => before + counted(use, limit, before, tokens, reading),
    0,
  )
}

export function algorithmOf(limit: Limit): Algorithm {
  if (limit.algorithm === 'sliding-window' || limit.algorithm === 'concurrency') {
    return slidingWindow
  }
  if (limit.algorithm === 'fixed-window') {
    return limit.opens === 'first-hit' ? firstHitWindow : fixedWindow
  }
  return rateOf(limit).periodMs === 0 ? calendarWindow : bucket
}
