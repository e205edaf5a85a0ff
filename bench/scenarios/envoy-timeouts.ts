import { setTimeout as after } from 'node:timers/promises'
import { envoyPackage } from '../../test/support/envoy/envoy.ts'
import { type Phase, RULES, runPhase, startLoad } from '../../test/support/envoy/experiment.ts'
import { FAULTS, type Fault, NO_FAULT } from '../../test/support/envoy/faults.ts'
import { GatewayCluster } from '../../test/support/envoy/gateway-cluster.ts'
import type { OpenLoop } from '../../test/support/envoy/open-loop.ts'
import {
  type Benchmark,
  countText,
  createFigure,
  QUICK,
  type Results,
  type Row,
} from '../results/row.ts'

// Three real nodes behind a real Envoy, which lets a request pass if no answer comes in time. A run is
// a minute: three phases without a fault, which all faults of a round share, and one with the fault.
// One cluster needs a whole core, so the timeouts are measured one after the other.

/** A round takes two minutes. In three, each node has each fault once. */
const ROUNDS = 3
const WARM_UP_MS = 5_000
const QUIET_PHASES = 3
const FAULTS_OF_ROUND = [...Array<Fault>(QUIET_PHASES + 1).fill(NO_FAULT), ...FAULTS]

/** The most that may be lost, in percent. */
const GOALS = [
  { timeoutMs: 20, withoutFault: 0.5, withFault: 1 },
  { timeoutMs: 100, withoutFault: 0.05, withFault: 0.05 },
]

const CASES = GOALS.flatMap(({ timeoutMs, withoutFault, withFault }) =>
  [NO_FAULT, ...FAULTS].map((fault, at) => {
    const row: Row = {
      name: `timeouts-${timeoutMs}ms-${fault.id}`,
      measures: `requests that pass without an answer if Envoy waits ${timeoutMs} ms: ${fault.name}`,
      unit: '%',
      ...(fault.hasGoal && { target: { atMost: fault === NO_FAULT ? withoutFault : withFault } }),
    }
    return { row, timeoutMs, phase: QUIET_PHASES + at }
  }),
)

export const envoyTimeouts: Benchmark = {
  name: 'timeouts',
  rows: CASES.map(({ row }) => row),
  async measure(_stand, scale, wanted) {
    const found = envoyPackage.install()
    if (found !== true) return found
    const count = Number(process.env.ENVOY_RUNS ?? (scale === QUICK ? 1 : ROUNDS))
    const results: Results = {}
    for (const { timeoutMs } of GOALS) {
      const cases = CASES.filter((one) => one.timeoutMs === timeoutMs && wanted(one.row))
      if (cases.length === 0) continue
      const rounds = await runRounds(`${timeoutMs / 1_000}s`, count)
      for (const { row, phase } of cases) {
        const runs = rounds.map((phases) =>
          phases.filter((_, at) => at < QUIET_PHASES || at === phase),
        )
        const percents = runs.map((run) => (100 * sum(run, 'lost')) / sum(run, 'requests'))
        const note = `${sum(runs.flat(), 'lost')} of ${countText(sum(runs.flat(), 'requests'))} requests`
        results[row.name] = createFigure(percents, note)
      }
    }
    return results
  },
}

function sum(phases: readonly Phase[], field: 'requests' | 'lost'): number {
  return phases.reduce((total, phase) => total + phase[field], 0)
}

/** The phases of each round, in the order of `FAULTS_OF_ROUND`. */
async function runRounds(timeout: string, count: number): Promise<Phase[][]> {
  const cluster = new GatewayCluster()
  let load: OpenLoop | undefined
  try {
    await cluster.open(RULES, 'proxied', timeout)
    load = startLoad(cluster)
    await after(WARM_UP_MS)
    await load.takeLog()
    const rounds: Phase[][] = []
    for (let round = 0; round < count; round++) {
      const node = cluster.names[round % cluster.names.length] as string
      const phases: Phase[] = []
      for (const fault of FAULTS_OF_ROUND) phases.push(await runPhase(fault, cluster, node, load))
      rounds.push(phases)
    }
    return rounds
  } finally {
    await load?.stop()
    await cluster.stop()
  }
}
