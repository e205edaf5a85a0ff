import type { Random } from '../../cluster/random.ts'
import type { LimitPolicy, Overshoot, Rule } from '../../src/core/limiter/policy.ts'
import { needsOwner } from '../checkers/model/documented-bounds.ts'
import { mixedStream } from '../engine/seeded-values.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

/** A little more than a third, because experiments with regions or Envoy quotas have none. */
const PERCENT_OF_SEEDS = 36

/** A third of all experiments have `overshoot` in each rule. Their limits are such that it has an effect. */
export function withOvershoot(
  rules: readonly Rule[],
  seed: number,
  nodes: number,
): readonly Rule[] {
  const random = mixedStream(seed, 'draw overshoot')
  if (random.nextInt(100) >= PERCENT_OF_SEEDS) return rules
  return rules.map((rule) => ({
    ...rule,
    limits: rule.limits.map((limit) => (needsOwner(limit) ? asBucket(limit) : limit)),
    overshoot: drawOvershoot(nodes, random),
  }))
}

function asBucket({ rate, burst }: LimitPolicy): LimitPolicy {
  return { rate, burst }
}

function drawOvershoot(nodes: number, random: Random): Overshoot {
  if (chanceOneIn(2, random)) return { tokens: pick([1, 1, 2, 5], random), isPerNode: true }
  const tokens = pick([Math.max(1, nodes - 1), randomInt(1, 4 * nodes, random)], random)
  return pick([{ tokens }, { percent: pick([25, 50, 100], random) }], random)
}
