import { startCluster } from '../../harness/cluster.ts'
import { startRedis } from '../../harness/redis-server.ts'
import type { TestBed } from '../../harness/test-bed.ts'
import { GROUP_PER_SECOND, groupsFor, TYPICAL_LIMIT } from '../../load/typical-workload.ts'
import { CONNECTIONS } from '../../load/workload.ts'
import type { Limiter } from '../../processes/application.ts'
import { type Contender, interleave, type Rounds } from '../../results/interleave.ts'
import type { Comparison } from '../comparison.ts'
import { withRetryOnTestBed } from '../retry.ts'
import { TYPICAL_OVERSHOOT, type TypicalFinding, type TypicalRoute } from './findings.ts'
import { type Route, startApplication, whyNoApplication } from './routes.ts'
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
    for (const nodes of FLEET_SIZES) {
      const measureFleet = async (stand: TestBed) =>
        measureLoads(nodes, await startFleet(stand, nodes), rounds)
      findings.push(...(await withRetryOnTestBed(`typical, ${nodes} nodes`, measureFleet)))
    }
    const seconds = rounds.roundMs / 1_000
    const about = `Medians of ${rounds.rounds} interleaved rounds of ${STEADY_TURN_FACTOR * seconds} s, at full load of ${seconds} s.`
    return { findings, about, table: typicalTable(findings) }
  },
}

type Routes = Record<TypicalRoute, Route>

/** Each route has as many clients as there are nodes, so none can bundle more checks than another. */
async function startFleet(stand: TestBed, size: number): Promise<Routes> {
  const redis = await startRedis(stand, 'both')
  const places = Array.from({ length: size }, () => 'both' as const)
  const nodes = await startCluster(stand, places, { limit: TYPICAL_LIMIT })
  const urls = nodes.map(({ url }) => url)
  const inEachPod = (limiterOf: (sidecarUrl: string) => Limiter) => urls.map(limiterOf)
  const toRedis = inEachPod(() => ({ type: 'redis', port: redis.port, limit: TYPICAL_LIMIT }))
  const toList = inEachPod(() => ({ type: 'client', url: urls }))
  const toSidecars = inEachPod((url) => ({ type: 'client', url }))
  // A cluster of its own, so that its late reports do not count in the turn of an exact route.
  const limit = { ...TYPICAL_LIMIT, overshoot: TYPICAL_OVERSHOOT }
  const overshootNodes = await startCluster(stand, places, { limit })
  const toOvershootNodes = overshootNodes.map(({ url }): Limiter => ({ type: 'client', url }))
  return {
    redis: await startApplication(stand, toRedis, [redis]),
    list: await startApplication(stand, toList, nodes),
    sidecar: await startApplication(stand, toSidecars, nodes),
    overshoot: await startApplication(stand, toOvershootNodes, overshootNodes, REPORT_DELAY_MS),
  }
}

async function measureLoads(
  nodes: number,
  routes: Routes,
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
  const full = await interleave({ ...rounds, warmUpMs: rounds.roundMs }, contenders(atFullLoad))
  return [
    { nodes, load: `${GROUP_PER_SECOND.toLocaleString('en')}/s`, turns: steady },
    { nodes, load: `${CONNECTIONS} in flight`, turns: full },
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
