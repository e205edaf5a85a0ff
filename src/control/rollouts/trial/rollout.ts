import type { NodeId } from '../../../../crdt/node-id.ts'
import { KeyHasher } from '../../../core/limiter/key-hash.ts'
import { areCounts, type RolloutCounts } from './group-counts.ts'

/** The limits of a rule or tier that first apply to some of its keys, as operators write them. */
export type RolloutChange =
  | { readonly rule: string; readonly limits: unknown }
  | { readonly tier: string; readonly limits: unknown }

/** Who has ended a rollout: its observation (`promoted`, `reverted`) or an operator. */
export const ROLLOUT_STATES = ['running', 'promoted', 'reverted', 'aborted'] as const
export type RolloutState = (typeof ROLLOUT_STATES)[number]

/** A change that is tried on some keys. All nodes have it as an entry. */
export interface Rollout {
  readonly change: RolloutChange
  /** 16 hexadecimal digits that no other rollout has. They select the keys. */
  readonly seed: string
  /** The fraction of the keys that have the new limits, from 0 to 1. */
  readonly share: number
  /**
   * The keys with the new limits count in the counter of their rule, also if it has tiers. Release 0.8.0
   * starts such a rollout for a rule that has none yet. It cannot be converted when it is read: nodes of
   * that release would go on with this counter, and a key would get its limit in both.
   */
  readonly ignoresTiers?: true
  /** Since 1970, in the time of the cluster. */
  readonly startMs: number
  readonly observeMs: number
  readonly author: string
  readonly reason: string
  /** The version of the limits that the change replaces. Absent if they are from the rules file. */
  readonly replaces?: string
  readonly state: RolloutState
  /** This field and the following ones are set when the rollout ends. */
  readonly endMs?: number
  readonly why?: string
  readonly counts?: RolloutCounts
}

/** How the observation of a rollout ends it, and why. */
export interface RolloutVerdict {
  readonly state: 'promoted' | 'reverted'
  readonly why: string
}

/** How and why a rollout ends, also if an operator ends it. */
export interface RolloutEnd {
  readonly state: Exclude<RolloutState, 'running'>
  readonly why: string
}

/** What a node has counted of a rollout until now. */
export interface RolloutReport {
  readonly seed: string
  readonly counts: RolloutCounts
  /** How the node wants to end the rollout. It never changes its vote. */
  readonly vote?: RolloutVerdict
}

/** The ids of the entries of a rollout: SHA-256 digests, which the core cannot compute. */
export interface RolloutIds {
  readonly rollout: string
  /** The limits that the rollout changes. */
  readonly limits: string
  report(node: NodeId): string
}

/** Entries of limits have no such property, so releases without rollouts ignore these entries. */
const ROLLOUT = 'rollout'
const REPORT = 'rolloutReport'

/** The name of the share says where the keys count. */
type StoredRollout = Omit<Rollout, 'ignoresTiers' | 'share'> &
  Partial<Record<'share' | 'shareInTiers', number>>

export function rolloutText({ ignoresTiers, share, ...rollout }: Rollout): string {
  const stored = ignoresTiers ? { ...rollout, share } : { ...rollout, shareInTiers: share }
  return JSON.stringify({ [ROLLOUT]: stored satisfies StoredRollout })
}

export function reportText(report: RolloutReport): string {
  return JSON.stringify({ [REPORT]: report })
}

/** Undefined for other entries, and for rollouts of a later release that this one does not know. */
export function parseRollout(value: string | null | undefined): Rollout | undefined {
  const stored = parseProperty(value, ROLLOUT) as Partial<StoredRollout> | undefined
  if (stored === undefined) return undefined
  const { shareInTiers, ...others } = stored
  const rollout =
    shareInTiers === undefined
      ? { ...others, ignoresTiers: true }
      : { ...others, share: shareInTiers }
  const { change, seed, share, startMs, observeMs, endMs = 0, author, reason, counts } = rollout
  const { rule, tier } = Object(change) as Readonly<Record<string, unknown>>
  const isKnown =
    [rule ?? tier, author, reason].every((text) => typeof text === 'string') &&
    [share, startMs, observeMs, endMs].every(isTimeOrShare) &&
    SEED.test(`${seed}`) &&
    ROLLOUT_STATES.some((state) => state === rollout.state) &&
    (counts === undefined || areCounts(counts))
  return isKnown ? (rollout as Rollout) : undefined
}

export function parseReport(value: string | null | undefined): RolloutReport | undefined {
  const report = parseProperty(value, REPORT) as RolloutReport | undefined
  const isKnown =
    report !== undefined &&
    areCounts(report.counts) &&
    (report.vote === undefined || isVerdict(report.vote))
  return isKnown ? report : undefined
}

function isVerdict(value: unknown): boolean {
  const { state, why } = Object(value) as Partial<RolloutVerdict>
  return (state === 'promoted' || state === 'reverted') && typeof why === 'string'
}

const SEED = /^[0-9a-f]{16}$/
/** Maximum of a time or a duration. It keeps `startMs + observeMs` a valid date. */
const TIME_MS_MAX = 4e15

function isTimeOrShare(value: unknown): boolean {
  return typeof value === 'number' && value >= 0 && value <= TIME_MS_MAX
}

/** Compares the start of the text, because most of a million entries are something else. */
function parseProperty(value: string | null | undefined, name: string): object | undefined {
  if (value?.startsWith(`{"${name}":{`) !== true) return undefined
  try {
    return JSON.parse(value)[name]
  } catch {
    return undefined
  }
}

/** Hashes keys for one rollout, so that each rollout selects other keys. */
export function hasherOf({ seed }: Pick<Rollout, 'seed'>): KeyHasher {
  const [hi, lo] = [seed.slice(0, 8), seed.slice(8)].map((digits) => parseInt(digits, 16))
  return new KeyHasher({ hi: hi ?? 0, lo: lo ?? 0 })
}

/**
 * Whether a key has the new limits. All nodes and releases must select the same keys, so the
 * calculation never changes.
 */
export function isCanary(key: string, hasher: KeyHasher, share: number): boolean {
  return hasher.hash(key).hi < share * 2 ** 32
}
