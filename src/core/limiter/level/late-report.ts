import { sliceOfEarlierUse } from '../algorithms/billing-window.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import { isWithinLimits } from '../fair/refused-keys.ts'
import type { Limit } from '../limit.ts'
import { type IdleTime, idleSince, type KeyIdleTimes } from '../overshoot/idle-times.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ESTIMATED, PARTITION_MULTIPLIED } from '../store/key-table.ts'
import { estimateBucket, type KeyLimit } from './estimate.ts'
import { countPenalty } from './penalty.ts'
import { endShare } from './share.ts'
import { decideFromNowOn } from './take-over.ts'

/** A check that another node has admitted. */
interface LateAdmission {
  /** For each limit. */
  readonly costs: readonly number[]
  readonly admittedMs: number
}

/** Call it before a key with `overshoot` takes tokens. It records what a late report needs to know. */
export function prepareForReports(
  store: KeyStore,
  row: number,
  idleTimes: KeyIdleTimes,
  nowMs: number,
): void {
  decideFromNowOn(store, row, nowMs)
  if (store.table.hasFlag(row, PARTITION_MULTIPLIED) && isWithinLimits(store, row, nowMs))
    endShare(store, row, nowMs)
  for (let index = 0; index < idleTimes.length; index++) {
    idleTimes[index]?.record(store, row, index, nowMs)
    // Twice as many, because the cluster may just have shrunk.
    idleTimes[index]?.trim(2 * store.overshoot)
  }
  store.table.clearFlag(row, ESTIMATED)
}

/**
 * Takes the tokens like a penalty, but at the time of their admission. So each level becomes what it
 * would be if this node had admitted the check itself. Tokens without room are a debt.
 */
export function bookLateAdmission(
  store: KeyStore,
  row: number,
  { costs, admittedMs }: LateAdmission,
  idleTimes: KeyIdleTimes,
  nowMs: number,
): void {
  const weight = store.partitionMultiplier(row)
  let costMax = 0
  for (let index = 0; index < store.limits.length; index++) {
    const limit = store.limits[index] as Limit
    const idleTime = idleTimes[index]
    const slice = sliceOfEarlierUse(limit, store, row, index, admittedMs, nowMs)
    const cost = costs[index] as number
    costMax = Math.max(costMax, cost)
    if (cost === 0 || slice === undefined) continue
    const level = store.level(row, index, nowMs)
    const units = Math.ceil(weight * cost * limit.tokenUnits)
    const tokens = { cost, taken: cost, debt: 0 }

    if (idleTime === undefined) {
      const isInWindow = slice >= limit.algorithm.oldestActiveSlice(limit, store, row, index, nowMs)
      countPenalty(store, row, index, tokens, nowMs, slice)
      if (isInWindow) store.setLevel(row, index, level + units, nowMs)
    } else if (limit.algorithm.opensOnFirstHit) {
      countPenalty(store, row, index, tokens, nowMs, slice)
      const openedMs = openingOf({ store, row, index }, idleTime, admittedMs, nowMs)
      if (openedMs !== undefined)
        setWindow(limit, store, row, index, level + units, { openedMs, usedMs: nowMs })
    } else {
      const levelMax = limit.debtUnitsMax + store.overshoot * limit.tokenUnits
      const raised = Math.min(level + idleTime.drain(units, admittedMs), levelMax)
      const owedUnits = Math.max(0, raised - Math.max(level, limit.capacityUnits))
      tokens.debt = Math.min(cost, Math.ceil(owedUnits / limit.tokenUnits))
      countPenalty(store, row, index, tokens, nowMs, slice)
      store.setLevel(row, index, Math.max(level, raised), nowMs)
      idleTime.onRaised(Math.max(level, raised), nowMs)
    }
  }
  store.dirtyKeys.onLateCount(nowMs - admittedMs)
  store.markAdmitted(row, costMax)
}

/** This node admits a check that has waited since `admittedMs`: see `delayed-check.ts`. */
export function bookDelayedCheck(
  store: KeyStore,
  row: number,
  cost: number,
  admittedMs: number,
  nowMs: number,
): void {
  const { limits } = store
  const before = store.levels(row, nowMs).slice()
  const idleTimes = idleSince(limits, admittedMs, nowMs)
  bookLateAdmission(store, row, { costs: limits.map(() => cost), admittedMs }, idleTimes, nowMs)
  // Each check assumes an empty bucket for its wait. The counts show when many of them cannot all be right.
  for (const [index, { drainPerMs, tokenUnits }] of limits.entries()) {
    const known = store.level(row, index, nowMs)
    const highest = (before[index] as number) + cost * tokenUnits
    if (drainPerMs > 0) estimateBucket({ store, row, index }, { known, highest }, nowMs)
  }
}

/**
 * For a window that opens on its first use: when the window of the admission has opened. That may be
 * the admission itself. Undefined if this window has closed.
 */
function openingOf(
  { store, row, index }: KeyLimit,
  { closedMs }: IdleTime,
  admittedMs: number,
  nowMs: number,
): number | undefined {
  const { periodMs } = (store.limits[index] as Limit).policy.rate
  if (admittedMs + periodMs <= nowMs || admittedMs < (closedMs ?? 0)) return undefined
  if (store.level(row, index, nowMs) === 0) return admittedMs
  const openedMs = store.bucketTimeMs(row, index)
  return closedMs === undefined ? openedMs : Math.min(openedMs, admittedMs)
}
