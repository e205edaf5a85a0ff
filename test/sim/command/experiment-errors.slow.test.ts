import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { findExperimentErrors } from '../../../sim/command/experiment-errors.ts'
import { readExperiment } from '../../../sim/command/experiment-file.ts'
import type { Experiment } from '../../../sim/engine/experiment.ts'
import { SCENARIOS } from '../../../sim/scenarios/all.ts'
import { drawExperiment } from '../../../sim/swarm/draw-experiment.ts'

const asSaved = (experiment: Experiment): unknown => JSON.parse(JSON.stringify(experiment))

test('every experiment that the simulator writes is valid', () => {
  for (let seed = 1; seed <= 300; seed++) {
    expect(findExperimentErrors(asSaved(drawExperiment(seed, {}))), `seed ${seed}`).toEqual([])
  }
  for (const { name, experiment, setting } of SCENARIOS) {
    expect(findExperimentErrors(asSaved(experiment(1, setting))), name).toEqual([])
  }
  const folder = fileURLToPath(new URL('../regressions/', import.meta.url))
  for (const name of readdirSync(folder).filter((name) => name.endsWith('.json'))) {
    expect(readExperiment(join(folder, name)).seed, name).toBeGreaterThan(0)
  }
})

const RULE = { name: 'a', limits: [{ rate: { count: 1, periodMs: 1_000 }, burst: 3 }] }
const FLOW = {
  rule: 'a',
  keys: { name: 'k', count: 1 },
  fromMs: 0,
  untilMs: 1_000,
  arrivals: { type: 'steady', everyMs: 10 },
  origins: 'anywhere',
}
const VALID = { seed: 1, nodes: 3, rules: [RULE], faults: [], workload: [FLOW], safetyMs: 1_000 }
const withRate = (rate: unknown) => ({ rules: [{ ...RULE, limits: [{ rate, burst: 1 }] }] })
const withChange = (change: object) => {
  return { limitChanges: [{ atMs: 1, rule: 'a', key: 'k', limits: 'blocked', ...change }] }
}
const withFlow = (flow: object) => ({ workload: [{ ...FLOW, ...flow }] })

test.each<[object, string, string]>([
  [
    withRate('1/s'),
    'rules.0.limits.0.rate',
    'must be a mapping such as {"count":10,"periodMs":1000}',
  ],
  [withRate({ count: '1', periodMs: 1 }), 'rules.0.limits.0.rate.count', '(remove the quotes: 1)'],
  [{ nodes: '3' }, 'nodes', '(remove the quotes: 3)'],
  [{ safetyMs: '6s' }, 'safetyMs', '(write 6000)'],
  [{ netwrok: {} }, 'netwrok', '(did you mean "network"?)'],
  [{ network: { gossipLoss: 30 } }, 'network.gossipLoss', 'must be a share from 0 to 1'],
  [{ copies: 'every' }, 'copies', 'must be auto, all or a whole number from 1'],
  [{ faults: [{ atMs: 1, type: 'kil', node: 'n1' }] }, 'faults.0.type', '(did you mean "kill"?)'],
  [{ faults: [{ atMs: 1, node: 'n1' }] }, 'faults.0', 'missing property "type" (known: kill'],
  [{ faults: [{ atMs: 1, type: 'kill', node: 'n9' }] }, 'faults.0', 'unknown node "n9"'],
  [{ faults: [{ atMs: 1, type: 'pause', node: 'n1' }] }, 'faults.0', 'missing property "forMs"'],
  [withFlow({ rule: 'b' }), 'workload.0.rule', 'unknown rule "b"'],
  [withFlow({ origins: 'anywere' }), 'workload.0.origins', 'anywhere, sticky or a list of nodes'],
  [withFlow({ origins: ['n4'] }), 'workload.0.origins', 'unknown node "n4"'],
  [withFlow({ fromMs: 2_000 }), 'workload.0.untilMs', 'must not be less than fromMs'],
  [withFlow({ cost: { min: 3, max: 1 } }), 'workload.0.cost.max', 'must not be less than min'],
  [withChange({ rule: 'b' }), 'limitChanges.0.rule', 'unknown rule "b"'],
  [withChange({}), 'limitChanges.0.rule', 'add acceptsLimits: true'],
  [withChange({ limits: 'none' }), 'limitChanges.0.limits', 'rule, blocked or a list of limits'],
  [
    withFlow({ arrivals: { type: 'steady', everyMs: 0 } }),
    'workload.0.arrivals.everyMs',
    'above 0',
  ],
])('%j is an error', (change, path, message) => {
  expect(findExperimentErrors(VALID)).toEqual([])
  const errors = findExperimentErrors({ ...VALID, ...change })
  expect(errors).toHaveLength(1)
  expect(errors[0]?.path.join('.')).toBe(path)
  expect(errors[0]?.message).toContain(message)
})
