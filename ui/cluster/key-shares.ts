import type { OverviewMember } from '../../src/insight/overview/cluster-overview.ts'

const TENTHS_OF_PERCENT = 1_000
/** The shares are sums of fractions, which are not exact. */
const PRECISION = 1e-6

/**
 * How many of the keys each member owns, in tenths of a percent by id. Rounded so that all together
 * are 100 %.
 */
export function keyShares(
  members: readonly Pick<OverviewMember, 'id' | 'share'>[],
): ReadonlyMap<string, number> {
  const exact = members.map(({ id, share }) => ({ id, tenths: share * TENTHS_OF_PERCENT }))
  const shares = new Map(exact.map(({ id, tenths }) => [id, Math.floor(tenths + PRECISION)]))
  const lost = ({ id, tenths }: (typeof exact)[number]) => tenths - (shares.get(id) ?? 0)
  const missing = Math.round(exact.reduce((total, member) => total + lost(member), 0))
  const mostLost = exact.toSorted((a, b) => lost(b) - lost(a)).slice(0, missing)
  for (const { id, tenths } of mostLost) shares.set(id, Math.floor(tenths + PRECISION) + 1)
  return shares
}
