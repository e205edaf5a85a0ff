import { execFileSync } from 'node:child_process'
import { setTimeout as after } from 'node:timers/promises'
import type { Pool } from 'undici'
import { expect, onTestFinished, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { bucket } from '../../../sim/scenarios/scenario.ts'
import { drawSteady, LEAD_MS } from '../../../sim/studies/forecast/demand.ts'
import {
  compareWithExactLimiter,
  type DecidedRequest,
} from '../../../sim/studies/forecast/wrong-decisions.ts'
import { mean } from '../../../sim/studies/statistics.ts'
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
const POLICIES = ['majority', 'share', 'closed', 'open'] as const
const RULES = `version: 1\nrules:\n${POLICIES.map(
  (name) => `  - { name: ${name}, on_partition: ${name}, limits: [${limitText(LIMIT)}] }\n`,
).join('')}`

/** An overload shows what passes above the limit, and a demand at the limit what is refused. */
const CASES = [
  ...POLICIES.map((policy) => ({ policy, factor: 3, measure: 'aboveLimit' }) as const),
  { policy: 'closed', factor: 1, measure: 'refusedWrongly' } as const,
]
type Case = (typeof CASES)[number]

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
  const headers = { 'content-type': 'application/json' }
  const body = JSON.stringify({ rule: policy, key })
  const answers = drawSteady(key, factor * PER_S, period, random).map(async (planned) => {
    await after(Math.max(0, planned.atMs - nowMs()))
    const pool = pools[random.nextInt(pools.length)] as Pool
    const atMs = nowMs()
    const answer = await pool.request({ method: 'POST', path: '/v1/check', headers, body })
    const { allowed } = (await answer.body.json()) as { readonly allowed: boolean }
    return { key, atMs, admittedMs: allowed ? (atMs + nowMs()) / 2 : undefined }
  })
  return Promise.all(answers)
}

function forecastRange(rulesFile: string, { policy, factor, measure }: Case): [number, number] {
  const options = `--rule ${policy} --policy ${policy} --split 2,1 --for ${SPLIT_S}s --demand ${factor}x`
  const report = JSON.parse(
    weir(`sim partition --rules ${rulesFile} ${options} --seeds ${SEEDS} --json`),
  )
  const column = measure === 'aboveLimit' ? 'range above' : 'range refused'
  const [range] = columnOf(report, 'Requests of the demand during the split', column)
  return `${range}`.split(' to ').map(Number) as [number, number]
}
