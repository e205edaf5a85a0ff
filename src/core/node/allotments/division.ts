import {
  type AllotmentReport,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'

export type Claim = Pick<AllotmentReport, 'share' | 'demand' | 'shareMin'>

/** A holder with less than this fraction of its fair share gets more from the others. */
export const TOLERANCE = 0.9

/**
 * The share of `pool` that a holder should have. `claims` are those of all holders.
 *
 * While a share moves to another holder, neither can use it. So a holder that uses all of its share
 * keeps it, even above its fair share, until another holder falls below `TOLERANCE`.
 */
export function targetShare(own: Claim, claims: readonly Claim[], pool: number): number {
  const fairShare = fairShares(claims, pool)
  const isInNeed = (claim: Claim) => claim.share < TOLERANCE * fairShare(claim)
  const keeps = own.demand >= own.share && !claims.some(isInNeed)
  const fair = Math.floor(fairShare(own))
  return keeps ? Math.max(fair, own.share) : fair
}

/**
 * Each holder gets its minimum. The rest is divided by demand, so that a check has the same chance
 * everywhere. What no holder needs is divided equally, and one such portion stays free for a
 * newcomer.
 */
function fairShares(claims: readonly Claim[], pool: number): (claim: Claim) => number {
  const minimumOf = ({ shareMin }: Claim) => Math.min(shareMin, pool / claims.length)
  const rest = pool - sumOf(claims, minimumOf)
  const demand = sumOf(claims, (claim) => claim.demand)
  const unneeded = Math.max(0, rest - demand) / (claims.length + 1)
  return (claim) => {
    const byDemand = demand > rest ? (rest * claim.demand) / demand : claim.demand
    return Math.min(WHOLE_SHARE, minimumOf(claim) + byDemand + unneeded)
  }
}

export function sumOf<Item>(items: readonly Item[], numberOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + numberOf(item), 0)
}
