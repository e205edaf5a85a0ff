import { megabytesOf } from '../../harness/process-memory.ts'
import { startRedis } from '../../harness/redis-server.ts'
import type { ServedNode, TestBed } from '../../harness/test-bed.ts'
import { GROUP_PER_SECOND, groupsFor, TYPICAL_LIMIT } from '../../load/typical-workload.ts'
import { CONNECTIONS } from '../../load/workload.ts'
import type { Limiter } from '../../processes/application.ts'
import { type Contender, interleave, median, type Rounds } from '../../results/interleave.ts'
import { millisecondsText } from '../../results/row.ts'
import type { Comparison } from '../comparison.ts'
import { withRetryOnTestBed } from '../retry.ts'
import { type Memory, RECOMMENDED, type TypicalFinding, type TypicalRoute } from './findings.ts'
import { measureAddedRoundTripUs, startDelayedNetwork } from './network.ts'
import { type Route, remoteUrls, startApplication, startNodes, whyNoApplication } from './routes.ts'
import { typicalTable } from './table.ts'

const FLEET_SIZES = [3, 12]
const FULL_LOAD = { inFlight: CONNECTIONS }

/** With these, a run takes about six minutes. */
const ROUNDS_MAX = 5
/** A steady turn is longer, so that it has several intervals of gossip. */
const STEADY_TURN_FACTOR = 2
/** Nodes share the cores and each compiles its own code, so more nodes need a longer warm-up. */
const NODES_PER_WARM_UP = 6
/** With `overshoot`, twelve nodes report within this time. A turn that is measured sooner lacks their cost. */
const REPORT_DELAY_MS = 2_000

/** What the traffic of a usual API costs a fleet of applications, with Weir and with Redis. */
export const typical: Comparison = {
  name: 'typical',
  subject: 'a typical workload',
  async measure(scale) {
    const reason = whyNoApplication()
    if (reason !== undefined) return reason
    const rounds: Rounds = { ...scale, rounds: Math.min(scale.rounds, ROUNDS_MAX) }
    const findings: TypicalFinding[] = []
    const roundTripsUs: number[] = []
    for (const nodes of FLEET_SIZES) {
      const measureFleet = async (stand: TestBed) => {
        const fleet = await startFleet(stand, nodes)
        roundTripsUs.push(fleet.addedRoundTripUs)
        return measureLoads(nodes, fleet, rounds)
      }
      findings.push(...(await withRetryOnTestBed(`typical, ${nodes} nodes`, measureFleet)))
    }
    const seconds = rounds.roundMs / 1_000
    const about = [
      `Medians of ${rounds.rounds} interleaved rounds of ${STEADY_TURN_FACTOR * seconds} s, at full load of ${seconds} s.`,
      `The relay adds ${millisecondsText(median(roundTripsUs))} to a round trip, measured without load.`,
    ].join('\n')
    return { findings, about, table: typicalTable(findings) }
  },
}

interface Fleet {
  readonly routes: Record<TypicalRoute, Route>
  readonly readMemory: () => TypicalFinding['memory']
  readonly addedRoundTripUs: number
}

/** Each route has as many clients as there are nodes, so none can bundle more checks than another. */
async function startFleet(stand: TestBed, size: number): Promise<Fleet> {
  const network = startDelayedNetwork(stand)
  const redis = await startRedis(stand, 'both')
  const addedRoundTripUs = await measureAddedRoundTripUs(network, redis.port)
  const { nodes: exact } = await startNodes(stand, network, size, TYPICAL_LIMIT)
  // A cluster of its own, so that its late reports do not count in the turn of an exact route.
  const limit = { ...TYPICAL_LIMIT, ...RECOMMENDED }
  const { nodes: recommended } = await startNodes(stand, network, size, limit)
  const [port, url] = [await network(redis.port), await remoteUrls(network, exact)]
  const inEachPod = (limiter: Limiter) => exact.map(() => limiter)
  const toRedis = inEachPod({ type: 'redis', port, limit: TYPICAL_LIMIT })
  const routes = {
    redis: await startApplication(stand, toRedis, [redis]),
    list: await startApplication(stand, inEachPod({ type: 'client', url }), exact),
    sidecar: await startApplication(stand, exact.map(asSidecar), exact),
    overshoot: await startApplication(
      stand,
      recommended.map(asSidecar),
      recommended,
      REPORT_DELAY_MS,
    ),
  }
  const readMemory = () => ({
    redis: memoryOf([redis]),
    list: memoryOf(exact),
    sidecar: memoryOf(exact),
    overshoot: memoryOf(recommended),
  })
  return { routes, readMemory, addedRoundTripUs }
}

function asSidecar({ url }: ServedNode): Limiter {
  return { type: 'client', url }
}

function memoryOf(servers: readonly { pid: number }[]): Memory {
  return {
    private: median(servers.map(({ pid }) => megabytesOf(pid, 'RssAnon'))),
    resident: median(servers.map(({ pid }) => megabytesOf(pid, 'VmRSS'))),
  }
}

async function measureLoads(
  nodes: number,
  { routes, readMemory }: Fleet,
  rounds: Rounds,
): Promise<TypicalFinding[]> {
  const contenders = <Turn>(of: (route: Route) => Contender<Turn>) => ({
    redis: of(routes.redis),
    list: of(routes.list),
    sidecar: of(routes.sidecar),
    overshoot: of(routes.overshoot),
  })
  // Full load gets the code compiled. With one group, it leaves no further keys in the nodes.
  await routes.redis(FULL_LOAD, rounds.warmUpMs / 2, 1)
  for (const route of [routes.list, routes.sidecar, routes.overshoot]) {
    await route(FULL_LOAD, (rounds.warmUpMs * nodes) / NODES_PER_WARM_UP, 1)
  }
  const steady = await interleave(
    { ...rounds, roundMs: STEADY_TURN_FACTOR * rounds.roundMs, warmUpMs: rounds.roundMs },
    contenders((route) => (ms) => route({ perSecond: GROUP_PER_SECOND }, ms, 1)),
  )
  const memory = readMemory()
  const full = await interleave({ ...rounds, warmUpMs: rounds.roundMs }, contenders(atFullLoad))
  return [
    { nodes, load: `${GROUP_PER_SECOND.toLocaleString('en')}/s`, turns: steady, memory },
    { nodes, load: `${CONNECTIONS} in flight`, turns: full, memory: readMemory() },
  ]
}

/** The first turn, which is not counted, has as many groups as for this rate. */
const FIRST_GUESS_PER_SECOND = 5_000

/** Each turn has as many groups of customers as the rate of the turn before needs. */
function atFullLoad(route: Route) {
  let perSecond = FIRST_GUESS_PER_SECOND
  return async (ms: number) => {
    const turn = await route(FULL_LOAD, ms, groupsFor(perSecond))
    perSecond = turn.checksPerSecond
    return turn
  }
}
