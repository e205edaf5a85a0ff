import { describe, expect, test } from 'vitest'
import { type Load, OverloadedNode } from '../../../support/in-process/overloaded-node.ts'

/** The part of the checks of each tenant that a node answers, after the first ten seconds. */
function answered(loads: readonly Load[]): number[] {
  const node = new OverloadedNode({ knowsTenants: true })
  node.run(loads, 10_000)
  return node.run(loads, 30_000).shares
}

const load = (tenant: string, demand: number, priority: Load['priority'] = 'normal'): Load => ({
  tenant,
  demand,
  priority,
})

describe('the tenants of an overloaded node', () => {
  test('are all answered except a greedy one', () => {
    const others = Array.from({ length: 10 }, (_, index) => load(`small-${index}`, 0.03))
    const [greedy = 1, ...small] = answered([load('greedy', 2), ...others])
    expect(greedy).toBeLessThan(0.2)
    expect(greedy).toBeGreaterThan(0.1)
    expect(Math.min(...small)).toBeGreaterThan(0.97)
  })

  test('are answered from the beginning of the overload', () => {
    const node = new OverloadedNode({ knowsTenants: true })
    node.run([load('small', 0.1)], 10_000)
    const { shares } = node.run([load('greedy', 2.8), load('small', 0.1)], 10_000)
    expect(shares[1]).toBeGreaterThan(0.97)
  })

  test('get what they need, and those that want more get similar parts of the rest', () => {
    const demands = [1.5, 0.3, 0.1, 0.1]
    const shares = answered(demands.map((demand, index) => load(`${index}`, demand)))
    const [first = 0, second = 0] = shares.map((share, index) => share * (demands[index] ?? 0))
    expect(Math.min(...shares.slice(2))).toBeGreaterThan(0.97)
    expect(first / second).toBeGreaterThan(0.9)
    expect(first / second).toBeLessThan(2)
  })

  test('are treated as greedy whatever priority they claim', () => {
    const [greedy, small] = answered([load('greedy', 2, 'high'), load('small', 0.2, 'normal')])
    expect(greedy).toBeLessThan(0.4)
    expect(small).toBeGreaterThan(0.95)
  })

  test('keep their important checks if they are greedy with others', () => {
    const [low, high, small] = answered([
      load('greedy', 1.5, 'low'),
      load('greedy', 0.2, 'high'),
      load('small', 0.2),
    ])
    expect(low).toBeLessThan(0.5)
    expect(high).toBeGreaterThan(0.95)
    expect(small).toBeGreaterThan(0.95)
  })
})
