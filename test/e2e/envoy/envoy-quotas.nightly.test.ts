import { setTimeout as after } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import { overshootOf } from '../../../sim/checkers/model/overshoot.ts'
import { envoyPackage } from '../../support/envoy/envoy.ts'
import { QuotaEnvoy } from '../../support/envoy/quotas/quota-envoy.ts'
import { QuotaLoad, startRelay } from '../../support/envoy/quotas/quota-load.ts'
import { inspectionOf, RealCluster } from '../../support/processes/real-cluster.ts'

// Three nodes and four Envoys. One user asks two of them, another one all four.

const R = 100
const B = 100
const RULES = `version: 1
rules:
  - name: per-user
    match: { domain: shop, descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: ${R}/s, burst: ${B} }]
overrides:
  - { rule: per-user, key: slow, limits: [{ rate: 2/m }] }
`
const PHASE_MS = 60_000
const FOLLOW_MS = 15_000
/** What an Envoy adds when it loses its node: the recipe's fallback for 10 s, and a new bucket. */
const LOST_NODE_TOKENS = 10 + 10 + B
/** A new bucket, and the requests of a second before its first assignment. */
const RESTART_TOKENS = B + R

const found = envoyPackage.install()
let cluster: RealCluster
let envoys: QuotaEnvoy[] = []
let loads: QuotaLoad[] = []
let relay: Awaited<ReturnType<typeof startRelay>>
let owner: string

const portOf = (url: string | null | undefined) => Number(new URL(url ?? '').port)

beforeAll(async () => {
  if (found !== true) return
  cluster = await RealCluster.start(3, RULES, ['--rls', '127.0.0.1:0'])
  owner = (await inspectionOf(cluster.named('n1'), 'per-user', 'two')).owners[0] as string
  // The first Envoy uses the owner of a key, and the second one a node behind the relay.
  const [first = 0, second = 0, third = 0] = [...cluster.nodes]
    .sort((a, b) => Number(b.name === owner) - Number(a.name === owner))
    .map(({ rls }) => portOf(rls))
  relay = await startRelay(second)
  const nodes = [`127.0.0.1:${first}`, relay.address, `127.0.0.1:${third}`]
  for (const preferred of [0, 1, 2, 2]) {
    envoys.push(await QuotaEnvoy.start(cluster.folder, { nodes, preferred }))
  }
  await after(ALLOTMENT_MS)
}, 60_000)

afterAll(async () => {
  for (const load of loads) load.stop()
  await Promise.all(envoys.map((envoy) => envoy.kill()))
  relay?.stop()
  await cluster?.stop()
  envoys = []
})

/** Envoys with an even index get `even` of twice the limit together, the others the rest. */
function demand(even: number): void {
  for (const [at, load] of loads.entries()) {
    const pairs = at + 1
    load.rates = Array.from({ length: 2 * pairs }, (_, envoy) => {
      return (2 * R * (envoy % 2 === 0 ? even : 1 - even)) / pairs
    })
  }
}

/** Runs for a minute, and expects the bound. Returns what each user has been admitted. */
async function measure(phase: string, bound: number) {
  const startMs = performance.now()
  await after(PHASE_MS)
  return loads.map(({ admitted, rates }) => {
    const within = admitted.filter(({ atMs }) => atMs >= startMs && atMs < startMs + PHASE_MS)
    const entries = within.map(({ atMs, envoy }) => ({ atMs: atMs - startMs, envoy, cost: 1 }))
    const overshoot = overshootOf(entries, { rate: { count: R, periodMs: 1_000 }, burst: B })
    const used = entries.length / ((R * PHASE_MS) / 1_000)
    const even = entries.filter(({ envoy }) => envoy % 2 === 0).length / entries.length
    console.log(
      `${rates.length} Envoys, ${phase}: admitted ÷ limit ${used.toFixed(3)}, ${Math.round(100 * even)} % at the even ones; overshoot ${Math.round(overshoot)} of ${bound}`,
    )
    expect.soft(overshoot).toBeLessThanOrEqual(bound)
    return { entries, used, even }
  })
}

/** The first second from which the odd Envoys have two thirds of the limit, for 3 s. */
function followedSeconds(entries: readonly { atMs: number; envoy: number }[]): number {
  const odd = entries.filter(({ envoy }) => envoy % 2 === 1)
  const seconds = Array.from({ length: PHASE_MS / 1_000 }, (_, second) => second)
  const isFollowed = (second: number) => {
    const within = odd.filter(({ atMs }) => atMs >= second * 1_000 && atMs < (second + 3) * 1_000)
    return within.length >= 2 * R
  }
  return seconds.find(isFollowed) ?? Number.POSITIVE_INFINITY
}

describe.skipIf(found !== true)(
  `Envoys with quotas${found === true ? '' : `: ${found}`}`,
  { timeout: 120_000 },
  () => {
    test('use the limit with equal demand, and divide one of 2 per minute', async () => {
      const urls = envoys.map(({ url }) => url)
      const slow = new QuotaLoad('slow', urls)
      slow.rates = urls.map(() => 1)
      loads = [new QuotaLoad('two', urls.slice(0, 2)), new QuotaLoad('four', urls)]
      demand(0.5)
      await after(FOLLOW_MS)
      const results = await measure('equal demand', 0).finally(() => slow.stop())
      for (const { used } of results) expect(used).toBeGreaterThanOrEqual(0.9)
      console.log(`2 per minute, 4 Envoys: ${slow.admitted.length} admitted in the first 75 s`)
      // Each admits one before its first assignment, and its burst. Then it needs two minutes for a token.
      expect(slow.admitted.length).toBeGreaterThanOrEqual(4)
      expect(slow.admitted.length).toBeLessThanOrEqual(4 + 5 + 2)
    })

    test('follow a demand of 3 to 1', async () => {
      demand(0.75)
      await after(FOLLOW_MS)
      for (const { used, even } of await measure('3 to 1', 0)) {
        expect(used).toBeGreaterThanOrEqual(0.9)
        expect(even).toBeGreaterThan(2 / 3)
      }
    })

    test('follow within 15 s when it turns round', async () => {
      demand(0.25)
      for (const { entries, used } of await measure('turned round', 0)) {
        console.log(`followed after ${followedSeconds(entries)} s`)
        expect(followedSeconds(entries)).toBeLessThanOrEqual(FOLLOW_MS / 1_000)
        expect(used).toBeGreaterThanOrEqual(0.9)
      }
    })

    test.for([
      ['cut stream', () => relay.cut(), LOST_NODE_TOKENS],
      ['restarted Envoy', () => envoys[1]?.restart(), RESTART_TOKENS],
      ['killed node', () => cluster.named(owner).process.kill('SIGKILL'), LOST_NODE_TOKENS],
    ] as const)('stay within the bound with a %s', async ([phase, fault, bound]) => {
      const [results] = await Promise.all([measure(phase, bound), fault()])
      for (const { entries } of results) {
        const last = entries.filter(({ atMs }) => atMs >= PHASE_MS / 2)
        expect(last.length / ((R * PHASE_MS) / 2_000)).toBeGreaterThanOrEqual(0.9)
      }
    })
  },
)
