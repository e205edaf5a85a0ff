import type { Counts } from '../../../../crdt/counts.ts'
import { LEVEL_FIELDS, type LevelsBlock } from '../../../../crdt/levels.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { setWindow } from '../algorithms/first-hit-window.ts'
import { isHistory } from '../algorithms/history.ts'
import { countedUnits } from '../changes/derived-level.ts'
import { decideFromNowOn } from '../changes/limit-change.ts'
import { countedInWindow, isFairBucket, isWithinLimits, lowestLevel } from '../fair/fair-levels.ts'
import type { KeyHash } from '../key-hash.ts'
import { type Limit, policiesOf } from '../limit.ts'
import { SELF } from '../store/actor-table.ts'
import { countedWithCopies } from '../store/extra-charges.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, ESTIMATED, HEAD, NO_ROW } from '../store/key-table.ts'
import { limitsName } from '../tables/limits-name.ts'
import type { RuleState } from '../tables/rule-state.ts'
import { ruleOfSharedTable } from '../tables/shared-table.ts'

/** Transfers the bucket levels of a rule's keys to the node that decides them from now on. */

/** Everything that the next owner of some keys receives, as messages. */
export interface KeyExport {
  readonly counts: readonly Counts[]
  readonly levels: readonly (readonly LevelsBlock[])[]
}

interface OpenBlock extends LevelsBlock {
  readonly entries: number[]
}

/**
 * Maximum level in a frame. Without it, one such debt, with an enormous burst, would make the whole
 * frame malformed.
 */
const LEVEL_MAX = Number.MAX_SAFE_INTEGER

/**
 * A message has room for names of `NAME_BYTES`. The names of individual limits can be longer: then
 * each further `NUMBER_BYTES` count as one number, because a number has at most so many bytes.
 */
const NAME_BYTES = 64
const NUMBER_BYTES = 9

/**
 * The longest time that a level is assumed to travel to the next owner. Holders of allotments
 * continue to admit in this time, and what drains meanwhile could hide their counts.
 */
const TRANSIT_MS_MAX = 500

/** Collects levels into messages with a bounded number of numbers and rules. */
export class LevelsWriter {
  readonly #numbersMax: number
  readonly #rulesMax: number
  readonly #nowMs: number
  readonly #messages: LevelsBlock[][] = []
  #blocks: OpenBlock[] = []
  #numbersWritten = 0

  constructor(numbersMax: number, rulesMax: number, nowMs: number) {
    this.#numbersMax = numbersMax
    this.#rulesMax = rulesMax
    this.#nowMs = nowMs
  }

  /**
   * Adds the buckets of a key, which has the limits of `store`. Skips a key that this node does not
   * decide.
   */
  addKey(store: KeyStore, key: number, hasOvershoot: boolean): void {
    if (!store.table.hasFlag(key, HEAD) || !store.table.hasFlag(key, ACTING)) return
    const size = 2 + LEVEL_FIELDS * store.limits.length
    const { entries } = this.#blockFor(store, size)
    entries.push(store.table.hi(key), store.table.lo(key))
    for (let limit = 0; limit < store.limits.length; limit++) {
      const level = Math.ceil(
        hasOvershoot || isFairBucket(store, limit)
          ? levelWithoutShare(store, key, limit, this.#nowMs)
          : store.level(key, limit, this.#nowMs),
      )
      const folded = countedUnits(store, key, limit, this.#nowMs)
      const timeMs = isFairBucket(store, limit)
        ? Math.ceil(this.#nowMs)
        : windowAgeMs(store, key, limit, this.#nowMs)
      entries.push(Math.min(level, LEVEL_MAX), Math.min(folded, LEVEL_MAX), timeMs)
    }
    this.#numbersWritten += size
  }

  finish(): LevelsBlock[][] {
    if (this.#blocks.length > 0) this.#finishMessage()
    return this.#messages
  }

  #blockFor(store: KeyStore, size: number): OpenBlock {
    const rule = ruleName(store)
    const room = this.#numbersMax - this.#numbersWritten - size
    const meters = meterNumbers(store)
    // With and without a history, limits have the same name.
    const known = this.#blocks.find((block) => {
      return block.rule === rule && block.meters.length === meters.length
    })
    if (known !== undefined && room >= 0) return known
    const nameSize = Math.ceil(Math.max(0, rule.length - NAME_BYTES) / NUMBER_BYTES)
    if (room < nameSize || this.#blocks.length >= this.#rulesMax) this.#finishMessage()
    const block: OpenBlock = { rule, meters, entries: [] }
    this.#blocks.push(block)
    this.#numbersWritten += nameSize
    return block
  }

  #finishMessage(): void {
    this.#messages.push(this.#blocks)
    this.#blocks = []
    this.#numbersWritten = 0
  }
}

/**
 * Takes over the buckets of the keys that `isOurs` selects. Ignores levels of a limit that differs
 * from this node's. Of a key without a row, and of those that `mayBecomeOurs` selects, it takes only
 * the buckets under `on_partition: fair`.
 */
export function applyLevels(
  state: RuleState,
  block: LevelsBlock,
  isOurs: (hashHi: number) => boolean,
  mayBecomeOurs: (hashHi: number) => boolean,
  nowMs: number,
): void {
  // The key may also have a history here, like at the sender.
  if (!beginsWith(block.meters, meterNumbers(state.store))) return
  const { entries, meters } = block
  const transitMs = state.hasAllotments ? TRANSIT_MS_MAX : 0
  const size = entrySize(block)
  for (let at = 0; at < entries.length; at += size) {
    const hi = entries[at] as number
    const lo = entries[at + 1] as number
    const store = isOurs(hi) ? state.claim({ hi, lo }, nowMs) : undefined
    const isSame = store !== undefined && store.limits.length * METER_FIELDS === meters.length
    const row = isSame ? store.table.find(hi, lo) : NO_ROW
    if (isSame && row !== NO_ROW) applyKeyLevels(store, row, entries, at + 2, transitMs, nowMs)
    else if (hasFairLevel(state.store, entries, at + 2, nowMs) && (isSame || mayBecomeOurs(hi)))
      raiseFairBuckets(state, { hi, lo }, block, at + 2, nowMs)
  }
}

/**
 * The entries that still have tokens in a bucket under `on_partition: fair`, by the next owner of their key.
 * They stay unchanged: each level has its time, so further nodes on its way add no error.
 */
export function fairLevelsByOwner(
  state: RuleState,
  block: LevelsBlock,
  ownerOf: (hashHi: number) => NodeId | undefined,
  nowMs: number,
): ReadonlyMap<NodeId, LevelsBlock> {
  const { store } = state
  const blocks = new Map<NodeId, OpenBlock>()
  if (!beginsWith(block.meters, meterNumbers(store))) return blocks
  const { rule, meters, entries } = block
  const size = entrySize(block)
  for (let at = 0; at < entries.length; at += size) {
    const key = { hi: entries[at] as number, lo: entries[at + 1] as number }
    if (!hasFairLevel(store, entries, at + 2, nowMs) || hasGotTokensBack(state, key)) continue
    const owner = ownerOf(key.hi)
    if (owner === undefined) continue
    const ofOwner = blocks.get(owner) ?? { rule, meters, entries: [] }
    blocks.set(owner, ofOwner)
    ofOwner.entries.push(...entries.slice(at, at + size))
  }
  return blocks
}

/** A level that comes late may be older than a refund or a reset of its key. */
function hasGotTokensBack(state: RuleState, key: KeyHash): boolean {
  return (state.tables?.stores ?? [state.store]).some((store) => {
    const row = store.table.find(key.hi, key.lo)
    return row !== NO_ROW && store.rows(row).credits.length > 0
  })
}

function entrySize({ meters }: LevelsBlock): number {
  return 2 + (LEVEL_FIELDS * meters.length) / METER_FIELDS
}

/** What is left of a received level. 0 unless both nodes have the bucket under `on_partition: fair`. */
function fairLevel(
  store: KeyStore,
  index: number,
  received: readonly number[],
  at: number,
  nowMs: number,
): number {
  const level = received[at + LEVEL_FIELDS * index] as number
  const timeMs = received[at + LEVEL_FIELDS * index + 2] as number
  if (!isFairBucket(store, index) || timeMs === 0) return 0
  const { drainPerMs } = store.limits[index] as Limit
  return Math.max(0, level - drainPerMs * Math.max(0, nowMs - timeMs))
}

function hasFairLevel(
  store: KeyStore,
  received: readonly number[],
  at: number,
  nowMs: number,
): boolean {
  if (store.refusedKeys === undefined) return false
  return store.limits.some((_, index) => fairLevel(store, index, received, at, nowMs) > 0)
}

/**
 * Takes received levels as lower bounds, whether or not this node has the counts of the key yet. It may have
 * decided the key already. So it ignores them if the key has other limits now, or has got tokens back.
 */
function raiseFairBuckets(
  state: RuleState,
  key: KeyHash,
  { entries, meters }: LevelsBlock,
  at: number,
  nowMs: number,
): void {
  if (!state.isDeciding(key) && state.tables?.storeOf(key) !== undefined) return
  const store = state.claim(key, nowMs)
  if (store.limits.length * METER_FIELDS !== meters.length) return
  const row = store.ensureKeyIfRoom(key.hi, key.lo, SELF)
  if (row === NO_ROW || hasGotTokensBack(state, key)) return
  decideFromNowOn(store, row, nowMs)
  for (let index = 0; index < store.limits.length; index++) {
    const level = fairLevel(store, index, entries, at, nowMs)
    if (level > 0) takeHigherLevel(store, row, index, level, nowMs)
  }
}

function beginsWith(meters: readonly number[], first: readonly number[]): boolean {
  return first.every((value, at) => value === meters[at])
}

/**
 * The level of a bucket without the extra charges of a share. The next owner would take them for the debt of an
 * overshoot, and keep them after the split.
 */
function levelWithoutShare(store: KeyStore, key: number, index: number, nowMs: number): number {
  const level = store.level(key, index, nowMs)
  const isBucket = (store.limits[index] as Limit).drainPerMs > 0
  if (!isBucket || store.chargedMultiplier(key) === 1) return level
  return Math.min(level, countedWithCopies(store, key, index, nowMs))
}

/** For limits whose windows open with their first use: how long ago the window opened. Otherwise 0. */
function windowAgeMs(store: KeyStore, key: number, index: number, nowMs: number): number {
  const { opensOnFirstHit } = (store.limits[index] as Limit).algorithm
  return opensOnFirstHit ? Math.max(0, nowMs - store.bucketTimeMs(key, index)) : 0
}

/** The name of the rule, with the limits of the store if keys have different ones. */
function ruleName({ tableName, limits }: KeyStore): string {
  const rule = ruleOfSharedTable(tableName)
  if (rule === undefined) return tableName
  return limitsName(rule, policiesOf(limits.filter((limit) => !isHistory(limit))))
}

/** Numbers of each limit in `LevelsBlock.meters`. */
const METER_FIELDS = 3

function meterNumbers({ limits }: KeyStore): number[] {
  return limits.flatMap(({ tokenUnits, drainPerMs, capacityUnits }) => [
    tokenUnits,
    drainPerMs,
    capacityUnits,
  ])
}

/**
 * From now on this node decides the key. `received` contains the level, fold and window age of each
 * limit from the previous owner, starting at `at`. Counts that only this node has raise its own
 * fold above the received one, and the level by the same amount. The level never exceeds the
 * maximum that the counts allow.
 */
function applyKeyLevels(
  store: KeyStore,
  key: number,
  received: readonly number[],
  at: number,
  transitMs: number,
  nowMs: number,
): void {
  for (let limit = 0; limit < store.limits.length; limit++) {
    const level = received[at + 3 * limit] as number
    const receivedFold = received[at + 3 * limit + 1] as number
    const timeMs = received[at + 3 * limit + 2] as number
    const definition = store.limits[limit] as Limit
    if (isFairBucket(store, limit)) {
      // A sender with another policy names no time.
      const drained = definition.drainPerMs * Math.max(0, nowMs - (timeMs || nowMs))
      takeHigherLevel(store, key, limit, level - drained, nowMs)
      continue
    }
    const fold = countedUnits(store, key, limit, nowMs) + definition.drainPerMs * transitMs
    const unknownToSender = Math.max(0, fold - receivedFold)
    // The fold assumes that the bucket was at most full, so it may lack the debt of an overshoot.
    const debtMax = definition.drainPerMs > 0 ? store.overshoot * definition.tokenUnits : 0
    const levelMax = store.conservativeLevel(key, limit, nowMs) + debtMax
    store.setLevel(key, limit, Math.min(levelMax, level + unknownToSender), nowMs)
    if (!definition.algorithm.opensOnFirstHit) continue
    const times = { openedMs: nowMs - timeMs, usedMs: nowMs }
    // If this node's clock is behind, its fold still has a slice of the previous window that the sender's lacks.
    const inUseMax = isWithinLimits(store, key, nowMs)
      ? Math.max(level, countedInWindow(store, key, limit, times.openedMs, nowMs))
      : Number.POSITIVE_INFINITY
    const inUse = Math.min(inUseMax, Math.floor(store.bucketLevel(key, limit)))
    setWindow(definition, store, key, limit, inUse, times)
  }
  store.table.setFlag(key, ACTING)
  store.table.clearFlag(key, ESTIMATED)
}

/** Under `on_partition: fair`, no node assumes more than the true level of a bucket. So the highest one is best. */
function takeHigherLevel(
  store: KeyStore,
  key: number,
  index: number,
  received: number,
  nowMs: number,
): void {
  const { debtUnitsMax, tokenUnits } = store.limits[index] as Limit
  const own = store.table.hasFlag(key, ACTING)
    ? store.level(key, index, nowMs)
    : lowestLevel(store, key, index, nowMs)
  const levelMax = debtUnitsMax + store.overshoot * tokenUnits
  store.setLevel(key, index, Math.max(own, Math.min(received, levelMax)), nowMs)
}
