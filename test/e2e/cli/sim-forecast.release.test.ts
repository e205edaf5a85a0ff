import { execFileSync } from 'node:child_process'
import { setTimeout as after } from 'node:timers/promises'
import type { Pool } from 'undici'
import { expect, onTestFinished, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { REPLICATION_FACTOR } from '../../../cluster/membership/cluster-mode.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { bucket } from '../../../sim/scenarios/scenario.ts'
import { drawSteady, LEAD_MS } from '../../../sim/studies/forecast/demand.ts'
import {
  compareWithExactLimiter,
  type DecidedRequest,
} from '../../../sim/studies/forecast/wrong-decisions.ts'
import { mean, quantile } from '../../../sim/studies/statistics.ts'
import type { KeyInspection } from '../../../src/runtime/node-api.ts'
import { nowMs } from '../../chaos/check-record.ts'
import { ChaosCluster } from '../../chaos/cluster.ts'
import { environmentMissing } from '../../chaos/environment.ts'
import { poolTo } from '../../chaos/node-client.ts'
import { limitText } from '../../chaos/rules.ts'
import { columnOf } from '../../sim/studies/study-samples.ts'

function weir(line: string): string {
  const words = [WEIR_COMMAND, ...line.trim().split(' ')]
  return execFileSync(process.execPath, words, { encoding: 'utf8', stdio: 'pipe' })
}

const PER_S = 10
const LIMIT = bucket(PER_S, 20)
const SPLIT_S = 20
/** The real split is one more sample. It often lies outside the range of a few seeds, by chance. */
const SEEDS = 100
const POLICIES = ['fair', 'share', 'closed', 'open'] as const
const RULES = `version: 1\nrules:\n${POLICIES.map(
  (name) => `  - { name: ${name}, on_partition: ${name}, limits: [${limitText(LIMIT)}] }\n`,
).join('')}`

/** An overload shows what passes above the limit, and a demand at the limit what is refused. */
const CASES = [
  ...POLICIES.map((policy) => ({ policy, factor: 3, measure: 'aboveLimit' }) as const),
  { policy: 'closed', factor: 1, measure: 'refusedWrongly' } as const,
]
type Case = Omit<(typeof CASES)[number], 'factor'> & { readonly factor: number }

test('real nodes in a split stay within the range of the forecast', async ({ skip }) => {
  const missing = environmentMissing('cables')
  skip(missing !== undefined, missing)
  const cluster = new ChaosCluster(3)
  onTestFinished(() => cluster.stop())
  await cluster.open(RULES, 'cables')
  const pools = cluster.doors.map((door) => poolTo(door, { connections: 64 }))
  onTestFinished(async () => void (await Promise.all(pools.map((pool) => pool.destroy()))))
  const keys = await Promise.all(CASES.map((one) => keyOfEachOwner(cluster, one)))

  // Nodes are slow until they have compiled their code.
  await Promise.all(CASES.map((one) => sendDemand(pools, one, 'warm-up', nowMs() + LEAD_MS)))

  const splitAtMs = nowMs() + LEAD_MS
  const loads = CASES.map((one, at) => {
    return Promise.all((keys[at] ?? []).map((key) => sendDemand(pools, one, key, splitAtMs)))
  })
  await after(splitAtMs - nowMs())
  cluster.environment.cables?.pull('n3')
  const requests = await Promise.all(loads)
  cluster.environment.cables?.plug('n3')

  for (const [at, one] of CASES.entries()) {
    const ofKeys = (requests[at] ?? []).map((ofKey) => {
      const count = compareWithExactLimiter(ofKey, [LIMIT], 1)
      return count(splitAtMs, splitAtMs + SPLIT_S * 1_000)[one.measure]
    })
    const [lowest, highest] = forecastRange(cluster.rulesFile, one)
    const text = `${one.policy} at ${one.factor}x, ${one.measure}: real ${ofKeys.join(', ')}; forecast ${lowest} to ${highest}`
    console.log(text)
    expect.soft(mean(ofKeys), text).toBeLessThanOrEqual(highest)
    expect.soft(mean(ofKeys), text).toBeGreaterThanOrEqual(lowest)
  }
}, 600_000)

const POLICY_TABLE =
  'By policy: the requests of the greedy key, and what a key within its limit loses'

const FLEET = { nodes: 12, minority: 4, keysPerS: 150 }
const FLEET_RULES = `${RULES}  - { name: api, limits: [{ rate: 100/m }] }\n`
/**
 * The real figure divided by the forecast. Simulated processors are never busy, and twelve real nodes
 * nearly fill two cores. A forecast that ignores the load is wrong by more than a factor of 2.
 */
const RATIOS = { delay: [0.8, 1.5], admitted: [0.8, 1.2], excess: [0.33, 1.2] } as const

test('a real large cluster converges and splits roughly as the forecasts say', async ({ skip }) => {
  const missing = environmentMissing('cables')
  skip(missing !== undefined, missing)
  const cluster = new ChaosCluster(FLEET.nodes)
  onTestFinished(() => cluster.stop())
  await cluster.open(FLEET_RULES, 'cables')
  const pools = cluster.doors.map((door) => poolTo(door, { connections: 64 }))
  const admins = new Map(cluster.live.map(({ name, admin }) => [name, poolTo(admin)]))
  onTestFinished(async () => {
    await Promise.all([...pools, ...admins.values()].map((pool) => pool.destroy()))
  })
  const delaysMs = await measureDelays(pools, admins)

  const one = { policy: 'fair', factor: 1.5, measure: 'aboveLimit' } as const
  const keys = await keyOfEachOwner(cluster, one)
  const splitAtMs = nowMs() + LEAD_MS
  const loads = Promise.all(keys.map((key) => sendDemand(pools, one, key, splitAtMs)))
  await after(splitAtMs - nowMs())
  cluster.environment.cables?.separate(cluster.names.slice(0, FLEET.minority))
  const ofKeys = (await loads).map((ofKey) => {
    return compareWithExactLimiter(ofKey, [LIMIT], 1)(splitAtMs, splitAtMs + SPLIT_S * 1_000)
  })

  await cluster.kill(...cluster.names)
  const forecastOf = (line: string, table: string, row: number) => {
    const report = JSON.parse(weir(`sim ${line} --rules ${cluster.rulesFile} --json`))
    return (column: string) => Number(columnOf(report, table, column)[row])
  }
  const gossip = forecastOf(
    `convergence --rule api --nodes ${FLEET.nodes} --keys ${FLEET.keysPerS}/s --for 1s --seeds 4`,
    'Time until all holders know',
    1,
  )
  const split = forecastOf(
    `partition --rule fair --policy fair --split ${FLEET.nodes - FLEET.minority},${FLEET.minority} --for ${SPLIT_S}s --demand ${one.factor}x --seeds ${FLEET.nodes}`,
    POLICY_TABLE,
    0,
  )
  for (const [name, real, forecast, [lowest, highest]] of [
    ['ms until all holders know', mean(delaysMs), gossip('average'), RATIOS.delay],
    ['its 99th percentile', quantile(delaysMs, 0.99), gossip('99th percentile'), RATIOS.delay],
    [
      'admitted in the split',
      mean(ofKeys.map(({ admitted }) => admitted)),
      split('admitted'),
      RATIOS.admitted,
    ],
    [
      'above the limit',
      mean(ofKeys.map(({ aboveLimit }) => aboveLimit)),
      split('above the limit'),
      RATIOS.excess,
    ],
  ] as const) {
    const text = `${name}: real ${Math.round(real)}; forecast ${forecast}`
    console.log(text)
    expect.soft(real / forecast, text).toBeGreaterThan(lowest)
    expect.soft(real / forecast, text).toBeLessThan(highest)
  }
}, 600_000)

/** The load of new keys lasts 25 s. Every eighth key between these times is followed. */
const FOLLOWED = { fromMs: 8_000, untilMs: 21_000, loadMs: 25_000, oneIn: 8 }
const WARM_UP_ROUNDS = 50
const POLL_MS = 300
const DELAY_MS_MAX = 20_000

/** The times until the replicas of a new key have its count, in increasing order. */
async function measureDelays(
  pools: readonly Pool[],
  admins: ReadonlyMap<string, Pool>,
): Promise<number[]> {
  const inspect = async (name: string, key: string) => {
    const path = `/api/v1/debug/${key}?rule=api`
    const { body } = await (admins.get(name) as Pool).request({ method: 'GET', path })
    return (await body.json()) as KeyInspection
  }
  /** The middle between the last look without the count and the first one with it. */
  const delayAt = async (name: string, key: string, admittedMs: number) => {
    for (let lackedMs = admittedMs; lackedMs < admittedMs + DELAY_MS_MAX; await after(POLL_MS)) {
      const { limits } = await inspect(name, key)
      if (limits[0]?.counts.length) return (lackedMs + nowMs()) / 2 - admittedMs
      lackedMs = nowMs()
    }
    throw new Error(`${name} never got the count of ${key}`)
  }
  // Nodes are slow until they have compiled their code. One request at a time cannot overload them.
  for (let round = 0; round < WARM_UP_ROUNDS; round++) {
    for (const name of admins.keys())
      await inspect(name, (await check(pools, 'api', `${name}-${round}`)).key)
  }
  const planned = drawSteady('new', FLEET.keysPerS, { fromMs: 0, untilMs: FOLLOWED.loadMs }, random)
  const delays = planned.map(async ({ atMs }, index) => {
    await after(atMs)
    const { key, admittedMs } = await check(pools, 'api', `new-${index}`)
    if (atMs < FOLLOWED.fromMs || atMs > FOLLOWED.untilMs || index % FOLLOWED.oneIn > 0) return []
    if (admittedMs === undefined)
      throw new Error(`${key} was not admitted: are the nodes overloaded?`)
    const replicas = (await inspect('n1', key)).owners.slice(1, REPLICATION_FACTOR)
    return Math.max(...(await Promise.all(replicas.map((name) => delayAt(name, key, admittedMs)))))
  })
  return (await Promise.all(delays)).flat().sort((a, b) => a - b)
}

/** The result depends on the side of the owner, so each node owns one of the keys. */
async function keyOfEachOwner(cluster: ChaosCluster, { policy, factor }: Case): Promise<string[]> {
  const byOwner = new Map<string | undefined, string>()
  for (let index = 0; byOwner.size < cluster.names.length; index++) {
    const key = `key-${factor}-${index}`
    byOwner.set((await cluster.preferenceOf(policy, key))[0], key)
  }
  return [...byOwner.values()]
}

const random = seededRandom(1)

function sendDemand(
  pools: readonly Pool[],
  { policy, factor }: Case,
  key: string,
  splitAtMs: number,
): Promise<DecidedRequest[]> {
  const period = { fromMs: splitAtMs - LEAD_MS, untilMs: splitAtMs + SPLIT_S * 1_000 }
  const answers = drawSteady(key, factor * PER_S, period, random).map(async (planned) => {
    await after(Math.max(0, planned.atMs - nowMs()))
    return check(pools, policy, key)
  })
  return Promise.all(answers)
}

async function check(pools: readonly Pool[], rule: string, key: string): Promise<DecidedRequest> {
  const headers = { 'content-type': 'application/json' }
  const body = JSON.stringify({ rule, key })
  const pool = pools[random.nextInt(pools.length)] as Pool
  const atMs = nowMs()
  const answer = await pool.request({ method: 'POST', path: '/v1/check', headers, body })
  const { allowed } = (await answer.body.json()) as { readonly allowed: boolean }
  return { key, atMs, admittedMs: allowed ? (atMs + nowMs()) / 2 : undefined }
}

function forecastRange(rulesFile: string, { policy, factor, measure }: Case): [number, number] {
  const options = `--rule ${policy} --policy ${policy} --split 2,1 --for ${SPLIT_S}s --demand ${factor}x`
  const report = weir(`sim partition --rules ${rulesFile} ${options} --seeds ${SEEDS} --json`)
  const words = measure === 'aboveLimit' ? 'pass above' : 'are refused wrongly'
  const [, lowest, highest] = new RegExp(`\\((\\d+) to (\\d+)\\) ${words}`).exec(report) ?? []
  return [Number(lowest), Number(highest)]
}
