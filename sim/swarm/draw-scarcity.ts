import type { Experiment } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { mixedStream } from '../engine/seeded-values.ts'
import { chanceOneIn, pick } from './random-choice.ts'

/** The CPU limits of ordinary sidecars. */
const SIDECAR_CORES: readonly number[] = [0.1, 0.2, 0.3]
/** The least that Kubernetes leaves a sidecar between SIGTERM and SIGKILL. */
export const SIDECAR_GRACE_PERIOD_MS = 2_000

/** In half of all experiments, slow nodes and leavers have a CPU limit, and leavers are killed after 2 s. */
export function withScarcity(experiment: Experiment): Experiment {
  const random = mixedStream(experiment.seed, 'draw scarcity')
  if (!chanceOneIn(2, random)) return experiment
  const limit = { inputMs: 0, cores: pick(SIDECAR_CORES, random) }
  const faults = experiment.faults.flatMap((fault): readonly Fault[] => {
    if (fault.type === 'slow') return [{ ...fault, ...limit }]
    if (fault.type !== 'leave') return [fault]
    const { atMs, node } = fault
    return [
      { atMs, type: 'slow', node, ...limit, forMs: SIDECAR_GRACE_PERIOD_MS },
      { ...fault, gracePeriodMs: SIDECAR_GRACE_PERIOD_MS },
    ]
  })
  return { ...experiment, faults }
}
