import { test } from 'vitest'
import { runOracle, TIMEOUT_MS } from './run-oracle.ts'
import type { Sequence } from './sum/sequence.ts'
import { sumModel } from './sum/sum-model.ts'

// These seeds have shown defects that few sequences reach.

test.each([
  ['limits of a key equal those of its rule in one file', [2_028, 2_165, 11_354]],
  ['a new member brings the first override', [1_098]],
  ['tiers come and go before peers have listed them', [20_138]],
  ['a refund follows a move at once', [2_126, 2_158]],
  ['a refund returns carried use', [1_019, 11_286]],
])(
  'the sum holds if %s',
  async (_, seeds) => {
    for (const firstSeed of seeds)
      await runOracle('sum', sumModel({ mistakes: [false] }), { firstSeed, sequences: 1 })
  },
  TIMEOUT_MS,
)

test(
  'an override finds the use in a tier just after the rule has returned',
  async () => {
    const check = { action: 'check', key: 'b205', tier: 'pro', node: 0 } as const
    const change = { action: 'change', arrival: 'at-once', node: 0, traffic: [] } as const
    const sequence: Sequence = {
      nodes: 1,
      algorithm: 'fixed-window',
      mayExceed: false,
      hasBillingDay: false,
      tiers: 'none',
      limits: { free: 60, pro: 100 },
      steps: [
        { ...change, edit: { tiers: 'apart' } },
        { ...check, cost: 18 },
        { ...change, edit: { key: 'b205', limit: 120 } },
        { action: 'mistake', arrivals: ['disk', 'replace', 'node-by-node'] },
        { ...check, cost: 0 },
      ],
    }
    await runOracle(
      'sum',
      { ...sumModel(), draw: () => sequence },
      { firstSeed: 1_032_316_788, sequences: 1 },
    )
  },
  TIMEOUT_MS,
)

test(
  'a node without a copy finds the use in a former tier directly after all nodes have restarted',
  async () => {
    const check = { action: 'check', key: 'a728', tier: 'free' } as const
    const sequence: Sequence = {
      nodes: 9,
      algorithm: 'fixed-window',
      mayExceed: false,
      hasBillingDay: false,
      tiers: 'apart',
      limits: { free: 120, pro: 150 },
      steps: [
        { action: 'mistake', arrivals: ['replace', 'replace', 'rolling'] },
        { ...check, cost: 47, node: 8 },
        { ...check, action: 'refund', cost: 7, node: 2 },
        { ...check, cost: 0, node: 7 },
        { ...check, cost: 9, node: 3 },
        { action: 'change', edit: { tiers: 'none' }, arrival: 'disk', node: 8, traffic: [] },
        { ...check, action: 'use up', cost: 36, node: 0 },
      ],
    }
    await runOracle(
      'sum',
      { ...sumModel(), draw: () => sequence },
      { firstSeed: 726_400_103, sequences: 1 },
    )
  },
  TIMEOUT_MS,
)

test(
  'a bucket has the room of the lowered limit at its owner, although the asked node has the former one',
  async () => {
    const check = { action: 'check', key: 'a536', tier: 'free' } as const
    const sequence: Sequence = {
      nodes: 3,
      algorithm: 'token-bucket',
      mayExceed: true,
      hasBillingDay: false,
      tiers: 'none',
      limits: { free: 240, pro: 100 },
      steps: [
        { ...check, cost: 232, node: 0 },
        {
          action: 'change',
          edit: { tier: 'free', limit: 150 },
          arrival: 'node-by-node',
          node: 1,
          traffic: [{ ...check, cost: 9, node: 0, after: 2 }],
        },
      ],
    }
    await runOracle(
      'sum',
      { ...sumModel(), draw: () => sequence },
      { firstSeed: 1_024_973_514, sequences: 1 },
    )
  },
  TIMEOUT_MS,
)
