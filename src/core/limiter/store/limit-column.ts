import { LIMIT_KINDS, type LimitKind, type LimitRole } from '../../../../crdt/counts.ts'
import { mix } from '../../../../crdt/slice-digest.ts'
import type { Column } from '../../../../crdt/sliced-counter.ts'
import { historyOf, isHistory } from '../algorithms/history.ts'
import { createLimit, type Limit } from '../limit.ts'
import type { LimitPolicy } from '../policy.ts'
import { withRoles } from '../tables/limit-roles.ts'
import { algorithmLetter, policyOf } from '../tables/limits-name.ts'

/**
 * Words of one limit: the burst, the lower halves of the count and the period, and the upper ones. The
 * algorithm is above the upper half of the period.
 */
const LIMIT_WORDS = 5

/** The count of a calendar has no upper half, so the last word of a row can be left out. */
export function limitWordCount(limits: readonly Limit[]): number {
  return limits.length * LIMIT_WORDS - (limits.at(-1)?.calendar === undefined ? 0 : 1)
}

/** Marks a key whose limits this node does not know, and neither their roles. */
export const UNKNOWN_LIMITS: readonly number[] = []
/** Marks a history, where other limits have the letter of their algorithm. */
const HISTORY_LETTER = 'h'
const WORD = 2 ** 32
/** Counts and periods have at most 53 bits. */
const UPPER_BITS = 21

/** Number of stores that are kept ready, for scans of many keys. A power of two. */
const RECENT_STORES = 1_024

/** A store of the keys with some limits. */
interface LimitedStore<Store> {
  readonly limits: readonly Limit[]
  hasLimitsOf(key: number): boolean
  withLimits(limits: readonly Limit[]): Store
}

/**
 * The limits of the keys of a shared table, as numbers in their rows. So a million keys with different
 * limits need no objects. The first word is 0 if this node does not know the limits of the key. Then
 * the next two words of each limit may have its role: the kind, counted from 1, and the rank.
 */
export class LimitColumn<Store extends LimitedStore<Store>> {
  /** For keys of which this node knows only the counts. */
  readonly unknownLimits: Store
  readonly #column: Column
  readonly #gossipIntervalMs: number
  /** By a hash of their limits. */
  readonly #recentStores: (Store | undefined)[] = new Array(RECENT_STORES).fill(undefined)

  constructor(column: Column, unknownLimits: Store, gossipIntervalMs: number) {
    this.unknownLimits = unknownLimits
    this.#column = column
    this.#gossipIntervalMs = gossipIntervalMs
  }

  /** Whether the key has the limits with these words. */
  has(key: number, limitWords: readonly number[]): boolean {
    const { words, offset, stride } = this.#column
    const at = offset + key * stride
    if (limitWords === UNKNOWN_LIMITS) return words[at] === 0 && words[at + 1] === 0
    for (let index = 0; index < limitWords.length; index++) {
      if (((words[at + index] as number) | 0) !== limitWords[index]) return false
    }
    return true
  }

  set(key: number, limitWords: readonly number[]): void {
    const { words, offset, stride } = this.#column
    const at = offset + key * stride
    if (limitWords === UNKNOWN_LIMITS) words.fill(0, at, at + 2)
    else words.set(limitWords, at)
  }

  /** A store with the limits of this key. */
  storeOf(key: number): Store {
    const { words, offset, stride } = this.#column
    const at = offset + key * stride
    const burst = words[at] as number
    if (this.has(key, UNKNOWN_LIMITS)) return this.unknownLimits
    // Its last bit is always 1.
    const hash = mix(burst, words[at + 1] as number, words[at + 2] as number, 0) >>> 1
    const slot = hash & (RECENT_STORES - 1)
    const recent = this.#recentStores[slot]
    if (recent?.hasLimitsOf(key)) return recent
    const store = this.unknownLimits.withLimits(this.#limitsAt(at))
    this.#recentStores[slot] = store
    return store
  }

  #limitsAt(at: number): readonly Limit[] {
    const { words } = this.#column
    const { limits } = this.unknownLimits
    if (words[at] === 0) {
      const roles = limits.map((_, index) => roleAt(words, at + index * LIMIT_WORDS))
      return withRoles(limits, roles)
    }
    return limits.map((limit, index) => {
      const { calendar } = limit
      const limitAt = at + index * LIMIT_WORDS
      if (letterAt(words, limitAt) === HISTORY_LETTER) return historyOf(limit)
      return createLimit(policyAt(words, limitAt, calendar), this.#gossipIntervalMs, true)
    })
  }
}

/** The words of these limits. They are signed, because V8 compares such numbers fastest. */
export function wordsOfLimits(limits: readonly Limit[]): readonly number[] {
  const words: number[] = []
  for (const limit of limits) {
    const role = limit.receivedRole
    if (typeof role === 'object') {
      words.push(0, LIMIT_KINDS.indexOf(role.kind) + 1, role.rank, 0, 0)
      continue
    }
    const { rate, burst, algorithm } = limit.policy
    // `storeOf` takes a history from the table, which may have another rate with equal slices.
    if (isHistory(limit)) {
      words.push(burst | 0, 0, 0, HISTORY_LETTER.charCodeAt(0) << UPPER_BITS, 0)
      continue
    }
    const letter = algorithmLetter(algorithm).charCodeAt(0)
    words.push(burst | 0, rate.count | 0, rate.periodMs | 0)
    words.push((letter << UPPER_BITS) | (rate.periodMs / WORD), (rate.count / WORD) | 0)
  }
  if (words.length > limitWordCount(limits)) words.pop()
  return words
}

function policyAt(words: Uint32Array, at: number, calendar: Limit['calendar']): LimitPolicy {
  const upperCount = calendar === undefined ? (words[at + 4] as number) : 0
  const rate = {
    count: upperCount * WORD + (words[at + 1] as number),
    periodMs: ((words[at + 3] as number) % 2 ** UPPER_BITS) * WORD + (words[at + 2] as number),
  }
  return policyOf(letterAt(words, at), rate, words[at] as number, calendar) as LimitPolicy
}

function roleAt(words: Uint32Array, at: number): LimitRole {
  const kind = LIMIT_KINDS[(words[at + 1] as number) - 1] as LimitKind
  return { kind, rank: words[at + 2] as number }
}

function letterAt(words: Uint32Array, at: number): string {
  return String.fromCharCode((words[at + 3] as number) >>> UPPER_BITS)
}
