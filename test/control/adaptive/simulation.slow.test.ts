import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { describe as describeEvent } from '../../../src/telemetry/timeline/timeline-event.ts'
import { DOWN_TO, SimulatedCluster } from './simulated-cluster.ts'

const FIRST_SEED = Number(process.env.ADAPT_SEED ?? 1)
const SEEDS = Array.from(
  { length: Number(process.env.ADAPT_SEEDS ?? 1) },
  (_, at) => FIRST_SEED + at,
)
const [N1, N2] = ['n1', 'n2'] as [NodeId, NodeId]

/** The service has lost half of its instances, and the factor has settled. */
async function struggling(seed = FIRST_SEED, prepare?: (cluster: SimulatedCluster) => void) {
  const cluster = new SimulatedCluster(seed)
  prepare?.(cluster)
  await cluster.run(3)
  cluster.service.perS = 60
  expectInRange(await cluster.run(40))
  return cluster
}

function expectInRange(percents: readonly number[][]): void {
  expect(percents.flat().filter((percent) => !(percent >= DOWN_TO && percent <= 100))).toEqual([])
}

/** How far the lowest value is below the highest, as a share of that. */
function oscillation(percents: readonly number[][]): number {
  return 1 - Math.min(...percents.flat()) / Math.max(...percents.flat())
}

const FAULTS: Readonly<Record<string, (cluster: SimulatedCluster) => void>> = {
  'no fault': () => undefined,
  'reports that are up to 2 s late'(cluster) {
    cluster.reporting = (request, _, random) => ({ request, lateMs: random.nextInt(2_000) })
  },
  'two nodes without reports, and lost answers of the others'(cluster) {
    cluster.reporting = (request, node) =>
      [N1, N2].includes(node) ? undefined : { request, lateMs: 0 }
    cluster.lostShare = 0.1
  },
  'an application that always reports fast answers'(cluster) {
    cluster.reporting = (request, node) => ({
      request: node === N1 ? { latencyMs: 1 } : request,
      lateMs: 0,
    })
  },
  'a false report of errors every 15 s'(cluster) {
    let nextMs = 0
    cluster.reporting = (request) => {
      if (cluster.nodes.nowMs < nextMs) return { request, lateMs: 0 }
      nextMs = cluster.nodes.nowMs + 15_000
      return { request: { latencyMs: 60_000, count: 1_000, errors: 1_000 }, lateMs: 0 }
    }
  },
}

test.for(Object.keys(FAULTS))('the factor stays near what the service serves: %s', async (name) => {
  for (const seed of SEEDS) {
    const percents = await (await struggling(seed, FAULTS[name])).run(60)
    if (SEEDS.length > 1) console.log(name, seed, `oscillation ${oscillation(percents).toFixed(2)}`)
    expect(oscillation(percents), percents.map(([first]) => first).join()).toBeLessThan(0.2)
    expect(Math.max(...percents.flat())).toSatisfy((highest) => highest >= 55 && highest <= 70)
  }
})

test('the factor continues while each node dies and returns in turn', async () => {
  for (const seed of SEEDS) {
    const cluster = await struggling(seed)
    const percents: number[][] = []
    for (const id of cluster.nodes.ids) {
      cluster.kill(id)
      percents.push(...(await cluster.run(6)))
      cluster.restart(id)
      percents.push(...(await cluster.run(6)).slice(2))
    }
    if (SEEDS.length > 1)
      console.log('dead nodes', seed, `oscillation ${oscillation(percents).toFixed(2)}`)
    expect(oscillation(percents), percents.join(' ')).toBeLessThan(0.2)
  }
})

test('each side of a split has a factor, and both agree afterwards', async () => {
  for (const seed of SEEDS) {
    const cluster = await struggling(seed)
    cluster.service.perS = 10
    cluster.split([N1, N2])
    const during = await cluster.run(25)
    expectInRange(during)
    expect(Math.max(...(during.at(-1) ?? []))).toBeLessThan(60)
    cluster.split([])
    cluster.service.perS = 60
    expectInRange(await cluster.run(60))
    const after = await cluster.run(40)
    expect(oscillation(after), after.join(' ')).toBeLessThan(0.2)
  }
})

test('a healthy service keeps its full limit', async () => {
  expect(new Set((await new SimulatedCluster(FIRST_SEED).run(30)).flat())).toEqual(new Set([100]))
})

test('an application that only reports errors lowers the limit no further than allowed', async () => {
  const cluster = new SimulatedCluster(FIRST_SEED)
  cluster.reporting = () => ({ request: { latencyMs: 1, count: 1e9, errors: 1e9 }, lateMs: 0 })
  const percents = await cluster.run(15)
  expectInRange(percents)
  expect(percents.at(-1)).toEqual(cluster.nodes.ids.map(() => DOWN_TO))
})

test.for(['recovers', 'reports no more'])(
  'the full limit returns when the service %s',
  async (what) => {
    const cluster = await struggling()
    if (what === 'recovers') cluster.service.perS = 120
    else cluster.reporting = () => undefined
    expect(new Set((await cluster.run(40)).at(-1))).toEqual(new Set([100]))
    await cluster.run(31)
    expect(cluster.lives.get(N2)?.timeline.events.map(describeEvent)).toEqual([
      expect.stringMatching(
        /^demo adapts: \d+ % of the limit since \d\d:\d\d UTC: p95 is \d+ ms, wanted 500 ms$/,
      ),
      'demo has its full limit again',
    ])
  },
)

test('an operator freezes the factor, ends it, and lets it adapt again', async () => {
  const cluster = await struggling()
  const order = (type: 'frozen' | 'ended', forMs: number) =>
    void cluster.lives.get(N1)?.limits.hold('demo', type, forMs)
  order('frozen', 30_000)
  cluster.service.perS = 120
  const frozen = new Set((await cluster.run(29)).flat())
  expect([...frozen]).toEqual([expect.closeTo(60, -1.3)])
  expect((await cluster.run(10)).at(-1)?.[0]).toBeGreaterThan(Math.max(...frozen))
  order('ended', 60_000)
  cluster.service.perS = 90
  expect(new Set((await cluster.run(10)).flat())).toEqual(new Set([100]))
  order('ended', 0)
  expect(Math.max(...((await cluster.run(5)).at(-1) ?? []))).toBeLessThan(100)
})
