import { RULE_NAME_BYTES_MAX } from '../../../../crdt/counts.ts'
import { COUNT_MAX } from '../../../../crdt/sliced-counter.ts'
import { slidingWindow } from '../algorithms/sliding-window.ts'
import { hashHex, KeyHasher } from '../key-hash.ts'
import {
  CALENDAR_ID_MIN,
  createLimit,
  type Limit,
  limitOf,
  SLICE_MS_MIN,
  SLICES_PER_REFILL,
  SLICES_PER_WINDOW,
} from '../limit.ts'
import type { LimitPolicy } from '../policy.ts'

/**
 * Keys of a rule with different limits share a key table if their slices are equal. The name of the
 * table and the length of its slices are on the wire, so a node can create a table for limits that
 * it has not seen yet.
 *
 *     rule^bb0c1d2e3f4a      two buckets, and a hash of the lengths of their slices
 */
const SEPARATOR = '^'
/** Characters after the separator: the name is as long as that of a counter for an override. */
const SUFFIX_LENGTH = 12

/** What determines the number of slices, besides their length. */
type SlicingLetter = 'b' | 'a' | 'r' | 'c'

export function slicingLetter({ policy }: Limit): SlicingLetter {
  const { algorithm } = policy
  switch (algorithm?.type) {
    case undefined:
    case 'token-bucket':
    case 'leaky-bucket':
      return 'b'
    case 'calendar-window':
      return 'c'
    case 'fixed-window':
      return algorithm.opens === 'aligned' ? 'a' : 'r'
    default:
      return 'r'
  }
}

/** The name of the table for keys with these limits. They must have been created as shared. */
export function sharedTableName(rule: string, limits: readonly Limit[]): string {
  const letters = limits.map(slicingLetter).join('')
  const hash = hashHex(UNKEYED_HASHER.hash(limits.map(({ sliceMs }) => sliceMs).join()))
  return `${rule}${SEPARATOR}${letters}${hash.slice(0, SUFFIX_LENGTH - letters.length)}`
}

/** Whether the name of the rule leaves room for the names of its shared tables. */
export function canHaveSharedTables(rule: string): boolean {
  return rule.length + SEPARATOR.length + SUFFIX_LENGTH <= RULE_NAME_BYTES_MAX
}

const UNKEYED_HASHER = new KeyHasher({ hi: 0, lo: 0 })

/** The rule to which a shared table belongs. Undefined for the name of any other table. */
export function ruleOfSharedTable(name: string): string | undefined {
  const at = name.indexOf(SEPARATOR)
  return at < 0 ? undefined : name.slice(0, at)
}

/**
 * Policies whose counts have the slices of this table. Undefined if the name and the slices do not
 * belong together, or if this node does not know a calendar.
 */
export function policiesOfSharedTable(
  name: string,
  sliceMs: readonly number[],
  gossipIntervalMs: number,
  findCalendarPolicy: (sliceMs: number) => LimitPolicy | undefined,
): readonly LimitPolicy[] | undefined {
  const rule = ruleOfSharedTable(name)
  if (rule === undefined) return undefined
  const letters = name.slice(rule.length + SEPARATOR.length)
  const policies = sliceMs.flatMap((length, index) => {
    const letter = letters[index] as SlicingLetter
    return (letter === 'c' ? findCalendarPolicy(length) : slicingPolicy(letter, length)) ?? []
  })
  const limits = policies.map((policy) => createLimit(policy, gossipIntervalMs, true))
  const isValid =
    limits.length === sliceMs.length &&
    limits.every((limit, index) => limit.sliceMs === sliceMs[index]) &&
    sharedTableName(rule, limits) === name
  return isValid ? policies : undefined
}

/**
 * The name of the table of former limits of a rule, within this node. Its counts have the name of
 * the rule.
 */
export function formerTableName(rule: string, sliceMs: readonly number[]): string {
  return `${rule}${SEPARATOR}${sliceMs.join()}`
}

/**
 * Policies whose counts have slices of these lengths. Several limits can have such slices. These
 * policies remember the longest. Undefined if this node does not know a calendar.
 */
export function policiesOfFormerTable(
  sliceMs: readonly number[],
  findCalendarPolicy: (sliceMs: number) => LimitPolicy | undefined,
): readonly LimitPolicy[] | undefined {
  const policies = sliceMs.flatMap((length) => {
    if (length >= CALENDAR_ID_MIN) return findCalendarPolicy(length) ?? []
    return length >= SLICE_MS_MIN ? (slicingPolicy('r', length) ?? []) : []
  })
  return policies.length === sliceMs.length ? policies : undefined
}

function slicingPolicy(letter: SlicingLetter, sliceMs: number): LimitPolicy | undefined {
  switch (letter) {
    case 'b':
      return { rate: { count: 1, periodMs: sliceMs * SLICES_PER_REFILL }, burst: 1 }
    case 'a':
      return {
        rate: { count: 1, periodMs: sliceMs },
        burst: 1,
        algorithm: { type: 'fixed-window', opens: 'aligned' },
      }
    case 'r':
      return {
        rate: { count: 1, periodMs: sliceMs * SLICES_PER_WINDOW },
        burst: 1,
        algorithm: { type: 'sliding-window' },
      }
    default:
      return undefined
  }
}

/**
 * The limit of a key of which this node knows only the counts. It never refuses. Its level is an
 * upper bound of the tokens in use, whatever limit of this slicing the key has: after
 * `SLICES_PER_REFILL` slices a bucket has refilled.
 */
export function unknownLimit(policy: LimitPolicy, gossipIntervalMs: number): Limit {
  const limit = createLimit(policy, gossipIntervalMs, true)
  const isBucket = limit.drainPerMs > 0
  const windowMs = limit.sliceMs * SLICES_PER_REFILL
  return limitOf({
    ...limit,
    policy: {
      ...policy,
      rate: isBucket ? { count: COUNT_MAX, periodMs: windowMs } : policy.rate,
      burst: COUNT_MAX,
    },
    tokenUnits: 1,
    drainPerMs: 0,
    capacityUnits: COUNT_MAX,
    algorithm: isBucket ? slidingWindow : limit.algorithm,
    isShaping: false,
    debtUnitsMax: Number.MAX_SAFE_INTEGER,
    sliceCountMax: COUNT_MAX,
    receivedRole: 'none',
  })
}
