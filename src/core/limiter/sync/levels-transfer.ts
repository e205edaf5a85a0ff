import type { Counts } from '../../../../crdt/counts.ts'
import {
  type KeyLevels,
  LEVEL_FIELDS,
  type LevelsBlock,
  readEntries,
  writeEntry,
} from '../../../../crdt/levels.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { isHistory } from '../algorithms/history.ts'
import type { KeyHash } from '../key-hash.ts'
import { hasLowerBound, levelsToSend, takeLevels, takeLowerBounds } from '../level/transfer.ts'
import { policiesOf } from '../limit.ts'
import { SELF } from '../store/actor-table.ts'
import { levelWorth } from '../store/eviction.ts'
import type { KeyStore } from '../store/key-store.ts'
import { ACTING, HEAD, NO_ROW } from '../store/key-table.ts'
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
    const levels = levelsToSend(store, key, hasOvershoot, this.#nowMs)
    const { entries } = this.#blockFor(store, size)
    writeEntry(entries, { hi: store.table.hi(key), lo: store.table.lo(key), levels })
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
  const transitMs = state.hasAllotments ? TRANSIT_MS_MAX : 0
  for (const key of readEntries(block)) {
    const store = isOurs(key.hi) ? state.claim(key, nowMs) : undefined
    const isSame = store?.limits.length === key.levels.length
    const row = isSame ? store.table.find(key.hi, key.lo) : NO_ROW
    if (isSame && row !== NO_ROW) takeLevels({ store, row }, key.levels, transitMs, nowMs)
    else if (hasLowerBound(state.store, key.levels, nowMs) && (isSame || mayBecomeOurs(key.hi)))
      applyLowerBounds(state, key, nowMs)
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
  for (const key of readEntries(block)) {
    if (!hasLowerBound(store, key.levels, nowMs) || hasGotTokensBack(state, key)) continue
    const owner = ownerOf(key.hi)
    if (owner === undefined) continue
    const ofOwner = blocks.get(owner) ?? { ...block, entries: [] }
    blocks.set(owner, ofOwner)
    writeEntry(ofOwner.entries, key)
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

/**
 * Takes received levels as lower bounds, whether or not this node has the counts of the key yet. It may have
 * decided the key already. So it ignores them if the key has other limits now, or has got tokens back.
 */
function applyLowerBounds(state: RuleState, key: KeyLevels, nowMs: number): void {
  if (!state.isDeciding(key) && state.tables?.storeOf(key) !== undefined) return
  const store = state.claim(key, nowMs)
  if (store.limits.length !== key.levels.length) return
  if (store.table.isFull && store.table.find(key.hi, key.lo) === NO_ROW) {
    const worths = store.limits.map((limit, at) => levelWorth(limit, key.levels[at]?.level ?? 0))
    store.evictKey(NO_ROW, nowMs, Math.max(...worths))
  }
  const row = store.ensureKeyIfRoom(key.hi, key.lo, SELF)
  if (row !== NO_ROW && !hasGotTokensBack(state, key))
    takeLowerBounds({ store, row }, key.levels, nowMs)
}

function beginsWith(meters: readonly number[], first: readonly number[]): boolean {
  return first.every((value, at) => value === meters[at])
}

/** The name of the rule, with the limits of the store if keys have different ones. */
function ruleName({ tableName, limits }: KeyStore): string {
  const rule = ruleOfSharedTable(tableName)
  if (rule === undefined) return tableName
  return limitsName(rule, policiesOf(limits.filter((limit) => !isHistory(limit))))
}

function meterNumbers({ limits }: KeyStore): number[] {
  return limits.flatMap(({ tokenUnits, drainPerMs, capacityUnits }) => [
    tokenUnits,
    drainPerMs,
    capacityUnits,
  ])
}
