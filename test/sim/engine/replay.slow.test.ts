import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { ORACLES } from '../../../sim/checkers/all.ts'
import { readExperiment } from '../../../sim/command/experiment-file.ts'
import { NO_DISPLAY } from '../../../sim/command/output/progress-display.ts'
import { simulate } from '../../../sim/command/program.ts'
import { type Experiment, RECOVERY_MS } from '../../../sim/engine/experiment.ts'
import { replay } from '../../../sim/engine/replay.ts'
import { runExperiment } from '../../../sim/engine/run-experiment.ts'
import { nodeName } from '../../../sim/engine/seeded-values.ts'
import { bucket, demoRule, steady } from '../../../sim/scenarios/scenario.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'

test('--until shows the run that the checkers have seen, also with a rollout', async () => {
  const file = fileURLToPath(new URL('../regressions/1-65601614.json', import.meta.url))
  const experiment = readExperiment(file)
  const terminal = new RecordedTerminal()
  const words = ['run', file, '--until', `${experiment.safetyMs + RECOVERY_MS}`]
  await simulate(words, terminal, { caller: 'weir sim', screen: NO_DISPLAY })
  expect(terminal.printed[0]).toContain(`trace ${runExperiment(experiment, ORACLES).traceHash}`)
})

test('a replay gives all nodes the last rules when the faults end, as a run does', () => {
  const rule = demoRule('share')
  const changed = { ...rule, limits: [bucket(5, 5)] }
  const experiment: Experiment = {
    seed: 1,
    nodes: 2,
    rules: [rule],
    ruleChanges: [{ atMs: 100, node: nodeName(0), rule: changed }],
    faults: [],
    workload: [steady(20, 0, 500)],
    safetyMs: 500,
  }
  const { traceHash } = replay(experiment, experiment.safetyMs + RECOVERY_MS)
  expect(traceHash).toBe(runExperiment(experiment).traceHash)
})
