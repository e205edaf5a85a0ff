import type { Simulation } from '../engine/simulation.ts'

/** The share of its limit that a customer within the limit uses. */
export const HONEST_SHARE = 0.8

/** Another key with the same owner as `key`, so that each fault hits both customers. */
export function keyWithSameOwner(world: Simulation, rule: string, key: string): string {
  const owner = world.ownerOf(rule, key)
  for (let number = 0; ; number++) {
    const candidate = `beside ${key} ${number}`
    if (world.ownerOf(rule, candidate) === owner) return candidate
  }
}
