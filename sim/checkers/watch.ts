import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import type { Experiment } from '../engine/experiment.ts'
import type { Observer } from '../engine/observer.ts'
import type { Simulation } from '../engine/simulation.ts'
import { caseCounter, type JudgedShare } from './judged-shares.ts'
import { FaultTimeline } from './model/fault-timeline.ts'
import { KeySample } from './model/key-sample.ts'
import { ReferenceModel } from './model/reference-model.ts'
import type { Oracle } from './oracle.ts'

/**
 * Lets the oracles observe a cluster that has just become ready. Returns their observers. `shares`
 * grows during the run.
 */
export function watch(
  world: Simulation,
  experiment: Experiment,
  oracles: readonly Oracle[],
  onViolation: (oracle: Oracle, what: string) => void,
  shares: JudgedShare[] = [],
): Observer[] {
  if (oracles.length === 0) return []
  const { gossipIntervalMs = GOSSIP_INTERVAL_MS } = experiment
  const timeline = new FaultTimeline(world, experiment)
  const model = new ReferenceModel(world, experiment.rules)
  const sample = new KeySample(world, model)
  const shared = { world, experiment, gossipIntervalMs, timeline, model, sample }
  return oracles.map((oracle) => {
    const subjects = new Set<string>()
    const report = (what: string, subject?: string) => {
      if (subject === undefined || !subjects.has(subject)) onViolation(oracle, what)
      if (subject !== undefined) subjects.add(subject)
    }
    const observer = oracle.watch({ ...shared, judges: caseCounter(oracle, shares), report })
    world.addObserver(observer)
    return observer
  })
}
