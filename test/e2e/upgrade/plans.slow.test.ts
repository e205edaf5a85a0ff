import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { outputOf } from '../../cli/command-output.ts'
import { sendJson } from '../../support/http/json-requests.ts'
import { openClient } from '../../support/http/test-servers.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster, type Version } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

// The usage and billing days, with one node of each release.

const RULES = `version: 1
rules:
  - { name: api, limits: [{ rate: 500/d }, { rate: 1000/year }] }
`
const POLL = { timeout: DEADLINE_MS, interval: 100 }

const missing = releaseMissing()
let cluster: MixedCluster | undefined
let keyCount = 0

beforeAll(async () => {
  if (missing !== undefined) return
  cluster = await MixedCluster.start(['old', 'new'], RULES, false, 0)
  await cluster.agreeOnRing()
}, 600_000)
beforeEach(({ skip }) => skip(missing !== undefined, missing))
afterEach(() => expect(complaintsOf(cluster?.running.map(({ node }) => node) ?? [])).toEqual([]))
afterAll(() => cluster?.end())

function nodeOf(wanted: Version): RealNode {
  return cluster?.running.find(({ version }) => version === wanted)?.node as RealNode
}

function clientOf(...versions: Version[]) {
  return openClient(versions.map((version) => nodeOf(version).url))
}

test.each(['old', 'new'] as const)(
  'a new node reports the usage if the owner is %s',
  async (owner) => {
    const client = clientOf('old', 'new')
    // A late owner spoils an attempt.
    const attempt = async () => {
      const key = await keyOwnedBy(nodeOf(owner), 'api', `key-${keyCount++}`)
      await clientOf('old').check({ rule: 'api', key, cost: 20 })
      const { usage } = await client.check({ rule: 'api', key, cost: 3, usage: true })
      const { keys } = await client.usage({ rule: 'api', keys: [key] })
      return [usage?.[1]?.used, keys?.[0]?.usage?.[1]?.used]
    }
    await expect.poll(attempt, POLL).toEqual([23, 23])
  },
)

test('an old node refuses both forms, and the client says why', async () => {
  const client = clientOf('old')
  const tooOld = { code: 'node_too_old', detail: expect.stringContaining('0.5.0') }
  await expect(client.check({ rule: 'api', key: 'a', usage: true })).rejects.toMatchObject(tooOld)
  await expect(client.usage({ rule: 'api', keys: ['a'] })).rejects.toMatchObject(tooOld)
  expect(await client.check({ rule: 'api', key: 'a', usage: false })).toMatchObject({
    remaining: 499,
  })
  expect(
    (await outputOf('usage', '--rule', 'api', '--key', 'a', '--admin', nodeOf('old').admin))[0],
  ).toBe('ok')
})

test.each([
  ['old', 'unknown property \\"billing_day\\"'],
  ['new', 'billing_day needs release 0.5.0 on all nodes'],
] as const)('the %s node refuses a rule with a billing day', async (version, reason) => {
  const rule = { name: 'api', limits: [{ rate: '1000/month' }], billing_day: '{descriptor.since}' }
  const response = await sendJson(`${nodeOf(version).admin}/api/v1/rate-limits`, rule)
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(reason)])
})
