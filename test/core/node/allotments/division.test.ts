import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { WHOLE_SHARE } from '../../../../cluster/regions/allotment-messages.ts'
import { type Claim, targetShare } from '../../../../src/core/node/allotments/division.ts'

/** Shares and demands in percent. */
function targets(...holders: (readonly [share: number, demand: number, shareMin?: number])[]) {
  const claims = holders.map(([share, demand, shareMin = 0]): Claim => {
    return { share: share * 10_000, demand: demand * 10_000, shareMin: shareMin * 10_000 }
  })
  return claims.map((claim) => Math.round(targetShare(claim, claims, WHOLE_SHARE) / 10_000))
}

describe('the division of a limit', () => {
  test('follows the demand when that is above the limit', () => {
    expect(targets([50, 300], [50, 100])).toEqual([75, 25])
  })

  test('keeps a share free for a newcomer when the demand is below the limit', () => {
    expect(targets([0, 0])).toEqual([50])
    expect(targets([0, 30], [0, 10])).toEqual([50, 30])
  })

  test('gives a small holder enough for one check', () => {
    expect(targets([100, 10_000], [0, 1, 10])).toEqual([90, 10])
  })

  test('takes nothing from a busy holder for a small difference', () => {
    expect(targets([54, 100], [46, 100])[0]).toBe(54)
    expect(targets([65, 100], [35, 100])[0]).toBe(50)
  })

  test('never gives holders without a share more than the pool', async () => {
    const share = fc.nat(WHOLE_SHARE)
    const claim = fc.record({ share: fc.constant(0), demand: fc.nat(), shareMin: share })
    await fc.assert(
      fc.property(fc.array(claim, { minLength: 1 }), share, (claims, pool) => {
        const sum = claims.reduce((total, one) => total + targetShare(one, claims, pool), 0)
        expect(sum).toBeLessThanOrEqual(pool)
      }),
    )
  })
})
