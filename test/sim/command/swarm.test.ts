import { expect, test } from 'vitest'
import { swarmCommand } from '../../../sim/command/repeat.ts'
import { sizeOf } from '../../../sim/command/swarm.ts'

const SEEDS = Array.from({ length: 16 }, (_, at) => 703 + at)

test('half of the experiments have more than 8 nodes, and their commands name the size', () => {
  const commands = SEEDS.map((seed) => swarmCommand('sim', seed, sizeOf(seed, { seed: 703 })))
  expect(commands.filter((command) => /--nodes (9|10|12)$/.test(command))).toHaveLength(8)
})

test('a single seed has the default size, and --nodes applies to all seeds', () => {
  for (const seed of SEEDS) {
    expect(sizeOf(seed, { seed }).nodes).toBeUndefined()
    expect(sizeOf(seed, { seed: 703, nodes: 3 }).nodes).toBe(3)
  }
})
