import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { changeLimit, limitsOf } from '../../support/limits/limit-changes.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster, type Version } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

// One node of each release, in two regions. An attempt that a late node spoils is repeated with a new key.

const RULES = `version: 1
rules:
  - { name: daily, limits: [{ rate: 10/d }] }
  - { name: drained, limits: [{ rate: 10/d }], drain_on_deny: true }
  - { name: paced, limits: [{ rate: 1/m }] }
  - { name: leased, limits: [{ rate: 1000/s }], regions: lease }
  - { name: slow, limits: [{ rate: 60/m }] }
`
const POLL = { timeout: DEADLINE_MS, interval: 100 }

const missing = releaseMissing()
let cluster: MixedCluster | undefined
let keyCount = 0

beforeAll(async () => {
  if (missing !== undefined) return
  const flagsOf = (name: string) => ['--region', `region-${name}`]
  cluster = await MixedCluster.start(['old', 'new'], RULES, true, 0, flagsOf)
  await cluster.agreeOnRing()
}, 600_000)
beforeEach(({ skip }) => skip(missing !== undefined, missing))
afterEach(() => expect(complaintsOf(cluster?.running.map(({ node }) => node) ?? [])).toEqual([]))
afterAll(() => cluster?.end())

function nodeOf(wanted: Version): RealNode {
  return cluster?.running.find(({ version }) => version === wanted)?.node as RealNode
}

describe.each([
  ['old', 'new'],
  ['new', 'old'],
] as const)('the %s node, beside the %s one,', (first, second) => {
  /** A check of a new key that the other node owns. */
  const keyOfOther = async (rule: string) => {
    return { rule, key: await keyOwnedBy(nodeOf(second), rule, `key-${keyCount++}`) }
  }
  const post = <Result>(at: Version, path: string, body: object) =>
    fetchJson<Result>(nodeOf(at).url + path, body)

  test('gives out reservations that the other settles', async () => {
    const attempt = async () => {
      const check = { ...(await keyOfOther('daily')), cost: 8 }
      const { reservation } = await post<{ reservation: string }>(first, '/v1/reserve', check)
      return post(second, '/v1/settle', { reservation, cost: 3 })
    }
    await expect.poll(attempt, POLL).toMatchObject({ remaining: 7 })
  })

  test('has the other drain a key after a refusal', async () => {
    const attempt = async () => {
      const check = await keyOfOther('drained')
      await checkAt(nodeOf(second), { ...check, cost: 6 })
      await checkAt(nodeOf(first), { ...check, cost: 6 })
      return checkAt(nodeOf(second), { ...check, cost: 0 })
    }
    await expect.poll(attempt, POLL).toMatchObject({ remaining: 0 })
  })

  test('gets a slot from the other', async () => {
    const attempt = async () => {
      const check = await keyOfOther('paced')
      await checkAt(nodeOf(second), check)
      const answer = await post<Answer>(first, '/v1/check', { ...check, maxWaitMs: 60_000 })
      return [answer.allowed, answer.decidedBy, (answer.delayMs ?? 0) > 0]
    }
    await expect.poll(attempt, POLL).toEqual([true, 'owner', true])
  })

  test('gets an allotment for its region from the other', async () => {
    const check = await keyOfOther('leased')
    const attempt = () => checkAt(nodeOf(first), check)
    await expect.poll(attempt, POLL).toMatchObject({ allowed: true, decidedBy: 'region' })
  })

  test('sets a limit that the other applies', async () => {
    const change = { rule: 'slow', key: first, limits: [{ rate: '500/m' }] }
    await changeLimit(nodeOf(first), 'POST', '', change)
    await expect.poll(() => limitsOf([nodeOf(second)], first), POLL).toEqual([500])
  })

  test.each([
    'comparison',
    'events',
    'quotas',
    'refusals',
    'top',
    'usage?rule=daily&key=a',
    'usage/peaks?rule=daily',
  ])('gets the report of the other for /api/v1/%s', async (path) => {
    const attempt = () => fetchJson(`${nodeOf(first).admin}/api/v1/${path}`)
    await expect.poll(attempt, POLL).toMatchObject({ missing: [] })
  })
})
