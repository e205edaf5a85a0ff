import type { LimitKind, LimitRole } from '../../../../crdt/counts.ts'
import { countsPermits, hasPermitsAndTokens } from '../adjustments/permits.ts'
import { isHistory } from '../algorithms/history.ts'
import { type Limit, limitOf } from '../limit.ts'
import { slicingLetter } from './shared-table.ts'

/**
 * Tables, messages and snapshots list the counts of a key in the order of its limits, which an
 * operator may change. Usually the length of the slices says to which limit some counts belong. But a
 * window and permits of one hour have equal slices and different counts. Their roles tell them apart.
 */

/** One role for each limit. Undefined if the slices say enough, or if the roles are unknown. */
export type Roles = readonly LimitRole[] | undefined

/** For each position in a new order, the position in the former one. */
export type Order = readonly number[]

const KINDS = { b: 'bucket', a: 'aligned', r: 'rolling', c: 'calendar' } as const

/** Limits have roles if two of them have equal slices, or if there are permits beside tokens. */
export function rolesOf(limits: readonly Limit[]): Roles {
  const { receivedRole } = limits[0] ?? {}
  if (limits.length < 2 || receivedRole === 'none') return undefined
  if (receivedRole !== undefined) return limits.map((limit) => limit.receivedRole as LimitRole)
  const hasBoth = hasPermitsAndTokens(limits)
  if (!hasBoth && !hasEqualSlicesTwice(limits)) return undefined
  const kindOf = (limit: Limit): LimitKind => {
    return hasBoth && countsPermits(limit) && !isHistory(limit)
      ? 'permits'
      : KINDS[slicingLetter(limit)]
  }
  const ranked = limits.toSorted((a, b) => {
    const byAlgorithm = Number(a.algorithm.opensOnFirstHit) - Number(b.algorithm.opensOnFirstHit)
    return a.policy.burst - b.policy.burst || byAlgorithm
  })
  return limits.map((limit) => {
    const kind = kindOf(limit)
    const alike = ranked.filter((one) => one.sliceMs === limit.sliceMs && kindOf(one) === kind)
    return { kind, rank: alike.indexOf(limit) }
  })
}

/** Whether any limits with these slices have roles. */
export function mayHaveRoles(limits: readonly Limit[]): boolean {
  if (limits.length < 2) return false
  return limits.some((limit) => slicingLetter(limit) === 'r') || hasEqualSlicesTwice(limits)
}

function hasEqualSlicesTwice(limits: readonly Limit[]): boolean {
  return limits.some(
    ({ sliceMs }, index) => limits.findIndex((one) => one.sliceMs === sliceMs) < index,
  )
}

export function areEqualRoles(one: Roles, other: Roles): boolean {
  if (one === undefined || other === undefined) return one === other
  return one.every(({ kind, rank }, at) => kind === other[at]?.kind && rank === other[at]?.rank)
}

/**
 * How counts with the roles `from` must be reordered for limits with the roles `to`. Both have the
 * slices of the table. Undefined if the counts stay where they are.
 *
 * If a kind has gained or lost a limit, ranks do not say which one. These counts keep their order.
 */
export function orderBetween(
  { limits, isShared }: { readonly limits: readonly Limit[]; readonly isShared: boolean },
  from: Roles,
  to: Roles,
): Order | undefined {
  if (from === undefined || to === undefined || areEqualRoles(from, to)) return undefined
  const positions = [...limits.keys()]
  // A key in a shared table can move counts only between rings of the same size.
  const slicings = limits.map((limit) => `${limit.sliceMs}${isShared ? slicingLetter(limit) : ''}`)
  const order = to.map(({ kind }, position) => {
    const alikeIn = (roles: readonly LimitRole[]) => {
      return positions
        .filter((at) => slicings[at] === slicings[position] && roles[at]?.kind === kind)
        .sort((a, b) => (roles[a] as LimitRole).rank - (roles[b] as LimitRole).rank)
    }
    const [sources, targets] = [alikeIn(from), alikeIn(to)]
    return sources.length === targets.length ? sources[targets.indexOf(position)] : undefined
  })
  for (const position of positions) {
    order[position] ??= positions.find(
      (at) => slicings[at] === slicings[position] && !order.includes(at),
    )
  }
  return order.every((source, position) => source === position) ? undefined : (order as Order)
}

export function inOrder<Item>(items: readonly Item[], order: Order): Item[] {
  return order.map((position) => items[position] as Item)
}

/** Gives unknown limits the roles that came with their counts: see `unknownLimit`. */
export function withRoles(limits: readonly Limit[], roles: Roles): readonly Limit[] {
  if (roles === undefined) return limits
  return limits.map((limit, index) => {
    const receivedRole = roles[index] as LimitRole
    if (slicingLetter(limit) !== 'r') return limitOf({ ...limit, receivedRole })
    const type = receivedRole.kind === 'permits' ? 'concurrency' : 'sliding-window'
    return limitOf({ ...limit, receivedRole, policy: { ...limit.policy, algorithm: { type } } })
  })
}

/**
 * `limits` in the order of counts with these slices and roles. Undefined if the counts belong to other
 * limits.
 */
export function limitsInOrderOf(
  limits: readonly Limit[],
  sliceMs: readonly number[],
  roles: Roles,
): readonly Limit[] | undefined {
  const own = rolesOf(limits)
  const order: number[] = []
  for (const [position, length] of sliceMs.entries()) {
    const fits = (limit: Limit, at: number) => {
      const isSameKind = roles === undefined || roles[position]?.kind === own?.[at]?.kind
      return limit.sliceMs === length && isSameKind && !order.includes(at)
    }
    order.push(limits.findIndex(fits))
  }
  return order.length === limits.length && !order.includes(-1) ? inOrder(limits, order) : undefined
}
