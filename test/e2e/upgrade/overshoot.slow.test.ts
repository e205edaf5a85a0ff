import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { Overview } from '../../../src/insight/overview/cluster-overview.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { keyOwnedBy, RealCluster } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

// `overshoot` and `on_partition: fair`, with one node of each release.

const BURST = 20
const RULES = `version: 1
rules:
  - { name: total, limits: [{ rate: ${BURST}/d }], overshoot: 4 }
  - { name: per-node, limits: [{ rate: ${BURST}/d }], overshoot: 1/node, on_partition: fair }
  - { name: fair, limits: [{ rate: ${BURST}/d }], on_partition: fair }
`
const DIRECTIONS = [
  ['old', 'new'],
  ['new', 'old'],
] as const

const missing = releaseMissing()
const cluster = new RealCluster()
let keyCount = 0

beforeAll(async () => {
  if (missing !== undefined) return
  await cluster.prepare(RULES)
  const old = await cluster.launch('old', [], PATIENT_FORWARDS, releasedCommand())
  await cluster.launch('new', old.peer, PATIENT_FORWARDS)
  await cluster.settled(2)
}, 600_000)
beforeEach(({ skip }) => skip(missing !== undefined, missing))
afterEach(() => expect(complaintsOf(cluster.nodes)).toEqual([]))
afterAll(() => cluster.stop())

async function newKey(owner: RealNode, rule: string) {
  return { rule, key: await keyOwnedBy(owner, rule, `key-${keyCount++}`) }
}

/** Asks the nodes in turn, until the key is well beyond its limit. */
async function admittedAt(nodes: readonly RealNode[], check: { rule: string; key: string }) {
  let admitted = 0
  for (let round = 0; round < 1.5 * BURST; round++)
    for (const node of nodes) if ((await checkAt(node, check)).allowed) admitted++
  return admitted
}

describe.each(DIRECTIONS)('the %s node, for keys of the %s one,', (first, second) => {
  test.each([
    ['total', 4],
    ['per-node', 1],
  ])('admits at once under the rule %s, at most %i too many', async (rule, overshoot) => {
    const [asked, owner] = [cluster.named(first), cluster.named(second)]
    // Owners decide until the nodes have agreed on their caps.
    const check = await within(DEADLINE_MS, async () => {
      const one = await newKey(owner, rule)
      return (await checkAt(asked, one)).decidedBy === 'at_once' && one
    })
    await expect
      .poll(() => checkAt(owner, { ...check, cost: 0 }), { timeout: DEADLINE_MS })
      .toMatchObject({ remaining: BURST - 1 })
    const admitted = 1 + (await admittedAt([asked, owner], check))
    expect(admitted).toBeGreaterThanOrEqual(BURST)
    expect(admitted).toBeLessThanOrEqual(BURST + overshoot)
  })
})

test('the live page of each release accepts the report of the other', async () => {
  for (const { admin } of cluster.nodes) {
    await within(DEADLINE_MS, async () => {
      const { members } = await fetchJson<Overview>(`${admin}/api/v1/overview`)
      return members.every(({ report }) => report !== null)
    })
  }
})

test.each(DIRECTIONS)(
  'in a split, the %s node gives its share only to a key that the %s one has refused',
  async (first, second) => {
    const [asked, owner] = [cluster.named(first), cluster.named(second)]
    const isAt = (node: RealNode, consistency: string) =>
      within(DEADLINE_MS, async () => {
        const probe = { rule: 'fair', key: 'probe', cost: 0 }
        return (await checkAt(node, probe)).consistency === consistency
      })
    await cluster.settled(2)
    for (const node of cluster.nodes) await isAt(node, 'exact')
    const [honest, greedy] = [await newKey(owner, 'fair'), await newKey(owner, 'fair')]
    const left = 8
    const cost = BURST - left
    for (const check of [honest, greedy]) await checkAt(owner, { ...check, cost })
    // Nothing shows when gossip has brought a refusal, because a repair can bring the counts earlier.
    expect(await checkAt(asked, { ...greedy, cost })).toMatchObject({ allowed: false })
    await cluster.nextGossipOf(owner, 'fair')
    owner.process.kill('SIGSTOP')
    try {
      await isAt(asked, 'partitioned')
      const admitted = [await admittedAt([asked], honest), await admittedAt([asked], greedy)]
      expect(admitted).toEqual([left, left / 2])
    } finally {
      owner.process.kill('SIGCONT')
    }
  },
  600_000,
)
