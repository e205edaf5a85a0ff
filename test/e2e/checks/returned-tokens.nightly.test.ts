import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { clusterOf, keyOwnedBy } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

// Real processes, one of which stands still for some time. All tokens that were given back must be
// free afterwards.

const POLICIES = ['fair', 'share', 'open', 'closed'] as const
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

async function standStill(node: RealNode, whileStopped: () => Promise<void>): Promise<void> {
  node.process.kill('SIGSTOP')
  try {
    await whileStopped()
  } finally {
    node.process.kill('SIGCONT')
  }
}

/** Jobs of one key, which reserve one token at a time and return it. */
class Jobs {
  readonly check: { readonly rule: string; readonly key: string }
  readonly owner: RealNode
  refused = 0
  /** Whether another node has decided for the owner. It may refuse, and a refund may count twice. */
  wasOwnerLate = false

  constructor(rule: string, key: string, owner: RealNode) {
    this.check = { rule, key }
    this.owner = owner
  }

  async runAt({ url }: RealNode, isWanted: () => boolean): Promise<void> {
    while (isWanted()) {
      const { allowed, reservation } = await this.#post(`${url}/v1/reserve`, this.check)
      if (!allowed) this.refused += 1
      await delay(100)
      if (reservation !== undefined) await this.#post(`${url}/v1/settle`, { reservation, cost: 0 })
    }
  }

  async #post(url: string, body: object): Promise<Reserved> {
    const answer = await post(url, body)
    this.wasOwnerLate ||= answer.decidedBy === 'replica'
    return answer
  }
}

async function isDeadFor(node: RealNode, { name }: RealNode): Promise<boolean> {
  const { members } = await clusterOf(node)
  return members.some((member) => member.name === name && member.state === 'dead')
}

test('jobs are admitted while another node stands still, and leave all tokens free', async () => {
  const [one, other, stopped] = cluster.nodes as [RealNode, RealNode, RealNode]
  const rules = POLICIES.flatMap((policy) => NAMES.map((name) => `${name}-${policy}`))
  const jobsOf = (owner: RealNode) =>
    Promise.all(
      rules.map(async (rule) => new Jobs(rule, await keyOwnedBy(owner, rule, 'job'), owner)),
    )
  // All jobs ask the same node. It is never late for its own keys, however busy the machine is.
  const all = [...(await jobsOf(one)), ...(await jobsOf(other))]
  await standStill(stopped, async () => {
    let isWanted = true
    const running = [...all, ...all].map((jobs) => jobs.runAt(one, () => isWanted))
    await within(
      PATIENCE_MS,
      async () => (await isDeadFor(one, stopped)) && isDeadFor(other, stopped),
      100,
    )
    await delay(1_000)
    isWanted = false
    await Promise.all(running)
  })
  await cluster.settled(3)
  for (const { check, owner, refused, wasOwnerLate } of all) {
    const take = (cost: number) => post(`${owner.url}/v1/check`, { ...check, cost })
    if (owner === one) expect(wasOwnerLate, check.rule).toBe(false)
    if (wasOwnerLate) continue
    expect(refused, check.rule).toBe(0)
    await expect.poll(() => take(0)).toMatchObject({ consistency: 'exact', remaining: 10 })
    expect((await take(10)).allowed, check.rule).toBe(true)
    expect((await take(1)).allowed, check.rule).toBe(false)
  }
})

test('a check that another node decides for a late owner takes its tokens once', async () => {
  const [asked, owner] = cluster.nodes as [RealNode, RealNode]
  const rules = NAMES.map((name) => `${name}-open`)
  const checks = await Promise.all(
    rules.map(async (rule) => ({ rule, key: await keyOwnedBy(owner, rule, 'late'), cost: 4 })),
  )
  await standStill(owner, async () => {
    const answers = await Promise.all(checks.map((check) => post(`${asked.url}/v1/check`, check)))
    for (const answer of answers) expect(answer).toMatchObject({ allowed: true, remaining: 6 })
  })
  for (const check of checks) {
    await within(PATIENCE_MS, async () => {
      const state = await post(`${asked.url}/v1/check`, { ...check, cost: 0 })
      return state.decidedBy === 'owner' && state.remaining === 6
    })
  }
})
