/**
 * Identifies the writers of replicated state.
 *
 * A node keeps its id for as long as it keeps its identity. Every start of its process is a new
 * incarnation. Both together form an actor, which is the only writer of its counts. A restarted
 * node is a new actor, so its counts never decrease and a maximum never hides a new admission.
 */

/** The identity that a transport has authenticated. Opaque; compared as a string. */
export type NodeId = string & { readonly nodeId: true }

/**
 * The same id as a string that V8 compares by its address, as it does with the names of properties. Each
 * message finds its sender in a dozen maps, and other strings would be compared letter by letter.
 */
export function internId(id: string): NodeId {
  return Object.keys({ __proto__: null, [id]: true })[0] as NodeId
}

/**
 * One incarnation of one node. `incarnation` is an integer that increases with each start of
 * the node.
 *
 * An actor writes two counters: its admissions, and the tokens that it gave back, whichever node
 * admitted them. Neither counter ever decreases; together they are a PN-Counter (Shapiro et al.,
 * 2011). `credit` marks the second one.
 */
export interface Actor {
  readonly node: NodeId
  readonly incarnation: number
  readonly credit?: true
}

/**
 * The actor of use that was carried from another counter. Any node may write its counts:
 * two nodes that carry the same use write the same count, so their maximum has the use once.
 */
export const CARRIER: Actor = { node: 'carried' as NodeId, incarnation: 0 }

/** The actor with which replicas fit restored counts to what has happened since. They all write it, too. */
export const CORRECTOR: Actor = { node: 'restore' as NodeId, incarnation: 0 }

/** Random bits below the start time, so that two starts in the same millisecond differ. */
export const INCARNATION_RANDOM_BITS = 12
const RANDOM_VALUES = 2 ** INCARNATION_RANDOM_BITS
const DEBT_ACTORS = 3
/**
 * From 7 September 2039 on, incarnations are above the safe integers, where a number has no exact low bits.
 * So the random bits then change in steps of this size. Such numbers are exact up to `INCARNATION_MAX`.
 */
const LATE_STEP = 256
/** In the year 19,809. */
export const INCARNATION_MAX = 2 ** 53 * LATE_STEP

/** The distance between two values of the random bits. */
function stepNear(incarnation: number): number {
  return Number.isSafeInteger(incarnation) ? 1 : LATE_STEP
}

/** The incarnation of a process that started at `startMs` (milliseconds since 1970): the time, then random bits. */
export function incarnationAt(startMs: number, randomBits: number): number {
  const first = Math.floor(startMs) * RANDOM_VALUES
  const step = stepNear(first)
  return first + ((randomBits & (RANDOM_VALUES - 1)) % (RANDOM_VALUES / step - DEBT_ACTORS)) * step
}

/**
 * The actors under which a process counts debts: tokens that a penalty has taken beyond the burst.
 * They have the start time of the process, and the highest values of the random bits, which no
 * process has itself. Peers refuse a count above the limit, so a large debt needs several actors.
 */
export function debtActorsOf({ node, incarnation }: Actor): Actor[] {
  const step = stepNear(incarnation)
  const first = (startOfIncarnation(incarnation) + 1) * RANDOM_VALUES - DEBT_ACTORS * step
  return Array.from({ length: DEBT_ACTORS }, (_, at) => ({ node, incarnation: first + at * step }))
}

/**
 * Whether the actor counts debts, or with `credit` the tokens that were given back from debts. One in
 * 1,365 processes of release 0.3.0 looks like such an actor, which is stricter after a limit is lowered.
 */
export function countsDebts({ incarnation }: Actor): boolean {
  return incarnation % RANDOM_VALUES >= RANDOM_VALUES - DEBT_ACTORS * stepNear(incarnation)
}

/**
 * Whether both are different actors of one process of release 0.3.0. It has four, and uses a second
 * one only for the part of a penalty that is above the limit.
 */
export function areActorsOfOneProcess(one: Actor, other: Actor): boolean {
  if (!Number.isSafeInteger(one.incarnation)) return false
  const distance = one.incarnation - other.incarnation
  const isSameStart = startOfIncarnation(one.incarnation) === startOfIncarnation(other.incarnation)
  return (
    one.node === other.node && isSameStart && distance !== 0 && distance % (RANDOM_VALUES / 4) === 0
  )
}

/** When the incarnation started, in milliseconds since 1970. */
export function startOfIncarnation(incarnation: number): number {
  return Math.floor(incarnation / RANDOM_VALUES)
}

/** Where an id is in a sorted list, or where it belongs. */
export function sortedIndexOf(sorted: readonly NodeId[], id: NodeId): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] as NodeId) < id) low = middle + 1
    else high = middle
  }
  return low
}

/** A sorted list with or without this id. The list itself if nothing changes. */
export function withId(sorted: readonly NodeId[], id: NodeId, isIn: boolean): readonly NodeId[] {
  const at = sortedIndexOf(sorted, id)
  if ((sorted[at] === id) === isIn) return sorted
  return isIn ? sorted.toSpliced(at, 0, id) : sorted.toSpliced(at, 1)
}

/** The same total order on every node: code unit order, independent of the locale. */
export function compareNodeIds(a: NodeId, b: NodeId): number {
  return a < b ? -1 : a > b ? 1 : 0
}
