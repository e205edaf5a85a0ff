import { describe, expect, test } from 'vitest'
import { leaseLimits } from '../../../../sim/checkers/limits/lease-limits.ts'
import type { LimitPolicy } from '../../../../src/core/limiter/policy.ts'
import { n1, n2 } from '../../../support/core/nodes.ts'
import { ALIGNED, limitBy } from '../../../support/core/policies.ts'
import { type Stage, stage } from '../stage.ts'

/** Records a lease that n1 issues to n2. */
function issue({ world }: Stage, cost: number, forMs = 100, limits?: LimitPolicy[]): void {
  const key = world.keyHashHex('demo', 'hot')
  const lease = { type: 'issued', to: n2, forMs } as const
  world.ledger.record({ atMs: world.nowMs, node: n1, rule: 'demo', key, cost, lease, limits })
}

function spend({ world }: Stage, cost: number): void {
  const key = world.keyHashHex('demo', 'hot')
  const lease = { type: 'spent' } as const
  world.ledger.record({ atMs: world.nowMs, node: n2, rule: 'demo', key, cost, lease })
}

const quiet = { workload: [] }

describe('the lease oracle (26)', () => {
  test('accepts leases that are respected', () => {
    const scene = stage(leaseLimits, quiet)
    issue(scene, 20)
    scene.run(50)
    issue(scene, 20)
    spend(scene, 25)
    scene.run(60)
    spend(scene, 15)
    expect(scene.found).toEqual([])
  })

  test('reports more spent than leased tokens', () => {
    const scene = stage(leaseLimits, quiet)
    issue(scene, 20)
    spend(scene, 21)
    expect(scene.found).toHaveLength(1)
  })

  test.each([
    [100, 0],
    [200, 1],
  ])(
    'a lease under own limits of %i/s is spent under 100/s of the rule: %i reports',
    (count, reports) => {
      const limitsOf = (perS: number) => [limitBy(ALIGNED, perS, 1_000)]
      const scene = stage(leaseLimits, {
        ...quiet,
        rules: [{ name: 'demo', limits: limitsOf(100) }],
      })
      issue(scene, 20, 100, limitsOf(count))
      spend(scene, 1)
      expect(scene.found).toHaveLength(reports)
    },
  )

  test('reports an expired lease that is spent', () => {
    const scene = stage(leaseLimits, quiet)
    issue(scene, 20)
    scene.run(100)
    spend(scene, 1)
    expect(scene.found).toHaveLength(1)
  })

  test('reports leases that last too long or exceed half of the burst', () => {
    const scene = stage(leaseLimits, quiet)
    issue(scene, 20, 101)
    expect(scene.found).toHaveLength(1)
    issue(scene, 31)
    expect(scene.found).toHaveLength(2)
  })

  test('reports a lease that is spent in another window', () => {
    const limit = limitBy(ALIGNED, 100, 1_000)
    const scene = stage(leaseLimits, { ...quiet, rules: [{ name: 'demo', limits: [limit] }] })
    scene.run(950 - (scene.world.nowMs % 1_000))
    issue(scene, 20)
    scene.run(40)
    spend(scene, 1)
    expect(scene.found).toEqual([])
    scene.run(20)
    spend(scene, 1)
    expect(scene.found).toHaveLength(1)
  })

  test('reports a lease that was issued before its holder restarted', () => {
    const scene = stage(leaseLimits, quiet)
    issue(scene, 20)
    scene.world.kill(n2)
    scene.world.restart(n2)
    spend(scene, 1)
    expect(scene.found).toHaveLength(1)
  })
})
