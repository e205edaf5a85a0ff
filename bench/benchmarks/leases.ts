import { keysByOwner, startCluster } from '../harness/cluster.ts'
import type { ServedNode, TestBed } from '../harness/test-bed.ts'
import { LoadGenerator } from '../load/load-generator.ts'
import { checksIn, type Limit, type Route } from '../load/workload.ts'
import { type Contender, interleave, median, ratios } from '../results/interleave.ts'
import { type Benchmark, createFigure, numberText, type Results, type Row } from '../results/row.ts'

const BUSY_KEYS = 100
/** Each key uses a small part of it. */
const FAST: Limit = { perSecond: 10_000, burst: 10_000 }

interface Load {
  readonly route: Route
  /** Requests. Absent: as many as the node answers. */
  readonly perSecond?: number
  readonly forwarded: Row
  readonly cpu: Row
}

/** A key is leased from 5 checks in 100 ms, so these keys need 5,000 checks per second. */
const LOADS = [
  createLoad('single', 'check', 'single checks at full speed'),
  { ...createLoad('batch', 'keys', '200 batches of 100 per second'), perSecond: 200 },
]

/** What automatic leases save. */
export const leases: Benchmark = {
  name: 'leases',
  rows: LOADS.flatMap(({ forwarded, cpu }) => [forwarded, cpu]),
  async measure(stand, scale, wanted) {
    const generator = new LoadGenerator(stand)
    const without = await startContender(stand, generator, { ...FAST, leases: false })
    const automatic = await startContender(stand, generator, FAST)
    // Each turn begins without leases. In a long turn this matters little.
    const rounds = { ...scale, rounds: Math.ceil(scale.rounds / 3), roundMs: 4 * scale.roundMs }
    const readings: Results = {}
    for (const load of LOADS) {
      if (!wanted(load.forwarded) && !wanted(load.cpu)) continue
      const turns = await interleave(rounds, { before: without(load), after: automatic(load) })
      const before = (field: keyof Turn) => turns.before.map((turn) => turn[field])
      const after = (field: keyof Turn) => turns.after.map((turn) => turn[field])
      const text = (field: keyof Turn, unit: string) =>
        `leases: false ${numberText(median(before(field)))} ${unit}, automatic ${numberText(median(after(field)))} ${unit}`
      const note = `${text('forwardedPercent', '%')}; ${text('checksPerSecond', 'checks/s')}`
      readings[load.forwarded.name] = createFigure(after('forwardedPercent'), note)
      const cpuRatios = ratios(after('cpuUs'), before('cpuUs'))
      readings[load.cpu.name] = createFigure(cpuRatios, text('cpuUs', 'µs'))
    }
    return readings
  },
}

function createLoad(name: string, route: Route, text: string): Load {
  return {
    route,
    forwarded: {
      name: `leases-${name}-forwarded`,
      measures: `forwarded checks with automatic leases: ${BUSY_KEYS} keys of other nodes, ${text}`,
      unit: '%',
    },
    cpu: {
      name: `leases-${name}-cpu`,
      measures: `processor time of three nodes per check, ${text}: automatic leases / leases: false`,
      unit: '×',
    },
  }
}

interface Turn {
  readonly forwardedPercent: number
  readonly cpuUs: number
  readonly checksPerSecond: number
}

/** Starts three nodes. The load asks the first one for keys of the others. */
async function startContender(
  stand: TestBed,
  generator: LoadGenerator,
  limit: Limit,
): Promise<(load: Load) => Contender<Turn>> {
  const nodes = await startCluster(stand, ['server', 'load', 'load'], { limit })
  const [asked, ...owners] = nodes
  const byOwner = await keysByOwner(asked, 10 * BUSY_KEYS)
  const keys = owners.flatMap(({ name }) => {
    return (byOwner.get(name) ?? []).slice(0, BUSY_KEYS / owners.length)
  })
  const pids = nodes.map(({ pid }) => pid)
  return ({ route, perSecond }) => {
    const turn = generator.turn(asked.url, route, pids, { keys, perSecond })
    return async (durationMs) => {
      const forwardedBefore = await forwardedChecks(asked)
      const { requests, seconds, checksPerCpuSecond } = await turn(durationMs)
      const checks = requests * checksIn(route)
      return {
        forwardedPercent: (100 * ((await forwardedChecks(asked)) - forwardedBefore)) / checks,
        cpuUs: 1e6 / checksPerCpuSecond,
        checksPerSecond: checks / seconds,
      }
    }
  }
}

async function forwardedChecks({ admin }: ServedNode): Promise<number> {
  const metrics = await (await fetch(`${admin}/metrics`)).text()
  // A late answer belongs to a check that is already counted as a timeout.
  const lines = metrics.matchAll(/^rate_limiter_forward_total\{result="(?!late)\w+"\} (\d+)$/gm)
  return Array.from(lines).reduce((sum, [, count]) => sum + Number(count), 0)
}
