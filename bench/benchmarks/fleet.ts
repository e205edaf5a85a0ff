import { measureReplicationTraffic } from '../../sim/studies/scale/replication-traffic.ts'
import type { JobProcess } from '../harness/job-process.ts'
import type { TestBed } from '../harness/test-bed.ts'
import type { FleetJob, FleetResult } from '../processes/fleet.ts'
import { type Benchmark, createFigure, numberText, type Row } from '../results/row.ts'
import {
  againstFormula,
  countBytes,
  type FleetMeasurement,
  fleetTable,
  type ResourceUsage,
} from './fleet-cost.ts'

const FORMULA: Row = {
  name: 'fleet-formula',
  measures: 'what a node sends for its keys / the formula, in fleets of 3 to 24; the worst counts',
  unit: '×',
  target: { atMost: 1.25 },
  mark: 'fleet',
}
const COUNTS: Row = {
  name: 'fleet-counts',
  measures: 'what a node of 12 sends for its keys, held by three / a node of 8, held by all',
  unit: '×',
  target: { atMost: 1 },
}
const FLATNESS: Row = {
  name: 'fleet-flatness',
  measures: 'what a node of 24 sends for its keys / a node of 12; grows by heads of frames alone',
  unit: '×',
}
const HEARTBEATS: Row = {
  name: 'fleet-heartbeats',
  measures: 'what a node of 24 sends with nothing to tell / a node of 12',
  unit: '×',
}

/** What a node sends, by the number of nodes, each with as many keys and as much load. */
export const fleet: Benchmark = {
  name: 'fleet',
  rows: [FORMULA, COUNTS, FLATNESS, HEARTBEATS],
  async measure(stand, { watchMs }) {
    const all = await measureFleet(stand, watchMs)
    await stand.close()
    const of = (size: number) => all.find(({ nodes }) => nodes === size) as FleetMeasurement
    const note = all.map(described).join('; ')
    const formula = Math.max(...all.map((one) => againstFormula(one, KEYS)))
    const table = fleetTable([...all, simulated(SIMULATED_NODES)], KEYS)
    return {
      [FORMULA.name]: { ...createFigure([formula], note), table },
      [COUNTS.name]: createFigure([countBytes(of(12)) / countBytes(of(8))], note),
      [FLATNESS.name]: createFigure([countBytes(of(24)) / countBytes(of(12))], note),
      [HEARTBEATS.name]: createFigure([of(24).quiet.bytesPerS / of(12).quiet.bytesPerS], note),
    }
  },
}

/** The numbers of nodes at which the cluster is measured while it grows. */
const SIZES = [3, 8, 12, 24]
/** More nodes than fit on a machine. */
const SIMULATED_NODES = 100
/** Keys that each node owns and that are used, twice a second each. */
const KEYS = 100
/** Processes that the nodes share, by the processor they have. */
const PROCESSES = ['server', 'load'] as const
/** Rounds of anti-entropy are 5 s apart. */
const MEASURED_MS_MIN = 10_000

type Host = JobProcess<FleetJob, FleetResult>

/** Measures what nodes do for each other. */
async function measureFleet(stand: TestBed, watchMs: number): Promise<FleetMeasurement[]> {
  const hosts: readonly Host[] = PROCESSES.map((core) => stand.worker('fleet', core))
  const all: FleetMeasurement[] = []
  let seeds: readonly string[] = []
  for (let nodes = 0; nodes < (SIZES.at(-1) ?? 0);) {
    const host = hosts[nodes % hosts.length] as Host
    const { addresses } = await host.ask({ type: 'start', name: `n${nodes}`, seeds })
    if (nodes === 0) seeds = addresses
    nodes += 1
    await ask(hosts, { type: 'settle', nodes })
    if (SIZES.includes(nodes)) all.push(await measured(hosts, nodes, watchMs))
  }
  return all
}

function simulated(nodes: number): FleetMeasurement {
  const { idleBytesPerS, countBytesPerS } = measureReplicationTraffic({
    seed: 1,
    nodes,
    keysPerNode: KEYS,
  })
  const busy = { bytesPerS: idleBytesPerS + countBytesPerS }
  return { nodes, quiet: { bytesPerS: idleBytesPerS }, busy }
}

async function measured(
  hosts: readonly Host[],
  nodes: number,
  ms: number,
): Promise<FleetMeasurement> {
  const forMs = Math.max(MEASURED_MS_MIN, ms)
  // Links, hand-overs and the first comparisons are over by then.
  await ask(hosts, { type: 'load', keys: 0, forMs: MEASURED_MS_MIN })
  const quiet = use(await ask(hosts, { type: 'load', keys: 0, forMs }), nodes, forMs)
  await ask(hosts, { type: 'find', keys: KEYS })
  const busy = use(await ask(hosts, { type: 'load', keys: KEYS, forMs }), nodes, forMs)
  return { nodes, quiet, busy }
}

function ask(hosts: readonly Host[], job: FleetJob): Promise<FleetResult[]> {
  return Promise.all(hosts.map((host) => host.ask(job)))
}

function use(results: readonly FleetResult[], nodes: number, forMs: number): ResourceUsage {
  const sum = (of: (result: FleetResult) => number) =>
    results.reduce((all, one) => all + of(one), 0)
  const perNodeAndS = 1_000 / forMs / nodes
  return {
    bytesPerS: sum(({ sentBytes }) => sentBytes) * perNodeAndS,
    cpuShare: sum(({ cpuSeconds }) => cpuSeconds) * perNodeAndS,
  }
}

function described(measured: FleetMeasurement): string {
  const { nodes, quiet, busy } = measured
  const kilo = (bytes: number) => numberText(bytes / 1_000)
  const percent = ({ cpuShare = Number.NaN }: ResourceUsage) => numberText(100 * cpuShare)
  return `${nodes} nodes: ${kilo(quiet.bytesPerS)} kB/s idle, ${kilo(countBytes(measured))} more for ${KEYS} keys, ${percent(quiet)} and ${percent(busy)} % of a core`
}
