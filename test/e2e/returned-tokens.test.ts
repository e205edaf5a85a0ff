import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Answer } from '../../src/core/limiter/check.ts'
import { fetchJson } from '../support/json-requests.ts'
import { inspectionOf } from '../support/real-cluster.ts'
import { type RealNode, within } from '../support/real-node.ts'
import { temporaryCluster } from '../support/test-clusters.ts'

// Real processes, one of which stands still for some time. All tokens that were given back must be
// free afterwards.

const POLICIES = ['majority', 'share', 'open', 'closed'] as const
/** Ten tokens, none of which refills during a test. */
const LIMITS = {
  bucket: '{ rate: 10/d }',
  sliding: '{ rate: 10/d, algorithm: sliding-window }',
  aligned: '{ rate: 10/d, algorithm: fixed-window }',
  'first-hit': '{ rate: 10/d, algorithm: fixed-window, opens: first-hit }',
  permits: '{ algorithm: concurrency, count: 10, expires: 1h }',
  two: '{ rate: 100/s }, { rate: 10/d }',
}
const NAMES = Object.keys(LIMITS) as readonly (keyof typeof LIMITS)[]
const RULES = `version: 1
rules:
${POLICIES.flatMap((policy) =>
  NAMES.map((name) => {
    return `  - { name: ${name}-${policy}, on_partition: ${policy}, limits: [${LIMITS[name]}] }`
  }),
).join('\n')}
`

const cluster = temporaryCluster(3, RULES)

interface Reserved extends Answer {
  readonly reservation?: string
}

const post = fetchJson<Reserved>

/** A key of this rule that the node owns, or that another one owns. */
async function keyOf(rule: string, node: RealNode, isOwner: boolean): Promise<string> {
  for (let number = 0; ; number++) {
    const key = `${isOwner ? 'own' : 'other'}-${number}`
    const { owners } = await inspectionOf(node, rule, key)
    if ((owners[0] === node.name) === isOwner) return key
  }
}

async function standStill(node: RealNode, whileStopped: () => Promise<void>): Promise<void> {
  node.process.kill('SIGSTOP')
  try {
    await whileStopped()
  } finally {
    node.process.kill('SIGCONT')
  }
}

/** Reserves one token at a time and returns it. Returns the number of refusals. */
async function work(url: string, rule: string, key: string, untilMs: number): Promise<number> {
  let refused = 0
  while (performance.now() < untilMs) {
    const { allowed, reservation } = await post(`${url}/v1/reserve`, { rule, key, cost: 1 })
    if (!allowed) refused += 1
    await delay(100)
    if (reservation !== undefined) await post(`${url}/v1/settle`, { reservation, cost: 0 })
  }
  return refused
}

test('jobs are admitted while another node stands still, and leave all tokens free', async () => {
  const [one, other, stopped] = cluster.nodes as [RealNode, RealNode, RealNode]
  const rules = POLICIES.flatMap((policy) => NAMES.map((name) => `${name}-${policy}`))
  const keys = await Promise.all(rules.map((rule) => keyOf(rule, stopped, false)))
  await standStill(stopped, async () => {
    const untilMs = performance.now() + 6_000
    const refused = await Promise.all(
      rules.flatMap((rule, at) =>
        [one, other].map(({ url }) => work(url, rule, keys[at] as string, untilMs)),
      ),
    )
    expect(refused.filter((times) => times > 0)).toEqual([])
  })
  await cluster.settled(3)
  for (const [at, rule] of rules.entries()) {
    const all = { rule, key: keys[at], cost: 10 }
    await within(5_000, async () => {
      const { consistency, remaining } = await post(`${one.url}/v1/check`, { ...all, cost: 0 })
      return consistency === 'exact' && remaining === 10
    })
    expect((await post(`${other.url}/v1/check`, all)).allowed, rule).toBe(true)
    expect((await post(`${one.url}/v1/check`, { ...all, cost: 1 })).allowed, rule).toBe(false)
  }
})

test('a check that another node decides for a late owner takes its tokens once', async () => {
  const [asked, owner] = cluster.nodes as [RealNode, RealNode]
  const rules = NAMES.map((name) => `${name}-open`)
  const checks = await Promise.all(
    rules.map(async (rule) => ({ rule, key: await keyOf(rule, owner, true), cost: 4 })),
  )
  await standStill(owner, async () => {
    const answers = await Promise.all(checks.map((check) => post(`${asked.url}/v1/check`, check)))
    for (const answer of answers) expect(answer).toMatchObject({ allowed: true, remaining: 6 })
  })
  for (const check of checks) {
    await within(5_000, async () => {
      const state = await post(`${asked.url}/v1/check`, { ...check, cost: 0 })
      return state.decidedBy === 'owner' && state.remaining === 6
    })
  }
})
