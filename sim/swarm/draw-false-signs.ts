import { type Experiment, nodesNamedIn, nodesOf } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { mixedStream } from '../engine/seeded-values.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

// Faults that look like something else: a split like a death, and a wrong clock like the passing of time.

/** A firewall resets the links at once, or lets them fall silent first. */
const REJECTS_AFTER_MS: readonly number[] = [0, 0, 300, 3_000]
const CLOCK_AHEAD_MS: readonly number[] = [2_000, 11_000, 30_000, 3_600_000]

/** Half of all splits are firewalls that reject. */
export function withFirewalls(experiment: Experiment): Experiment {
  const random = mixedStream(experiment.seed, 'draw firewalls')
  const faults = experiment.faults.map((fault): Fault => {
    if (fault.type !== 'split' || chanceOneIn(2, random)) return fault
    return { ...fault, rejectsAfterMs: pick(REJECTS_AFTER_MS, random) }
  })
  return { ...experiment, faults }
}

/**
 * In an eighth of all experiments, one clock is set far ahead, and in half of those it is corrected. If a
 * node has another fault, it is this node's clock, so it may leave, die or start with it.
 */
export function withWrongClock(experiment: Experiment): Experiment {
  const { seed, faults, safetyMs } = experiment
  const random = mixedStream(seed, 'draw wrong clock')
  if (!chanceOneIn(8, random)) return experiment
  const troubled = faults.flatMap(nodesNamedIn)
  const node = pick(troubled.length > 0 ? troubled : nodesOf(experiment), random)
  const byMs = pick(CLOCK_AHEAD_MS, random)
  const atMs = randomInt(0, Math.floor(safetyMs / 3), random)
  const steps: Fault[] = [{ atMs, type: 'clock-step', node, byMs }]
  if (chanceOneIn(2, random))
    steps.push({ atMs: randomInt(atMs, safetyMs, random), type: 'clock-step', node, byMs: -byMs })
  return { ...experiment, faults: [...faults, ...steps].sort((a, b) => a.atMs - b.atMs) }
}
