import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { outputOf } from '../../cli/command-output.ts'
import { openClient } from '../../support/http/test-servers.ts'
import { changeLimit } from '../../support/limits/limit-changes.ts'
import { weir } from '../../support/processes/key-change.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster, type Version } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

// The usage, billing days and backups, with one node of each release.

const RULES = `version: 1
rules:
  - { name: api, limits: [{ rate: 500/d }, { rate: 1000/year }] }
  - { name: billed, limits: [{ rate: 1000/month }], billing_day: '{descriptor.since}' }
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

test('weir invoices names the release of a node that is too old', async () => {
  const list = folderOfTest().write('customers.csv', 'acme\n')
  const output = await outputOf('invoices', list, '--rule', 'api', '--url', nodeOf('old').url)
  expect(output.join()).toContain('runs release 0.5.0')
})

test('a grant is refused, with the release as the reason', async () => {
  const response = await fetch(`${nodeOf('new').admin}/api/v1/grants`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ rule: 'api', key: 'acme', id: 'ticket-1', amount: 5 }),
  })
  expect(await response.json()).toMatchObject({
    status: 503,
    detail: expect.stringContaining('0.5.0'),
  })
})

test('limits that interrupt others apply on the old node, with a warning', async () => {
  const interrupt = async (key: string) => {
    const set = (more: object) =>
      changeLimit(nodeOf('new'), 'POST', '?wait=all', { rule: 'api', key, ...more })
    await set({ limits: [{ rate: '50/year' }] })
    return set({ limits: [{ rate: '80/year' }], expires: '2099-12-31' })
  }
  const reason = expect.stringContaining('release 0.5.0')
  expect(await interrupt('acme')).toMatchObject({ warnings: [reason] })
  const check = (key = 'acme') => openClient([nodeOf('old').url]).check({ rule: 'api', key })
  await expect.poll(check, POLL).toMatchObject({ limit: 80 })
  expect(await interrupt('team-*')).toMatchObject({ warnings: [reason] })
  await expect.poll(() => check('team-a'), POLL).toMatchObject({ limit: 80 })
})

describe.each([
  ['old', 'new'],
  ['new', 'old'],
] as const)('the %s node, for a key that the %s one owns,', (asked, owner) => {
  const clientOf = (version: Version) => openClient([nodeOf(version).url])
  // A late owner spoils an attempt, so each has a new key.
  const newKey = (rule: string) => keyOwnedBy(nodeOf(owner), rule, `key-${keyCount++}`)

  test('reports the usage', async () => {
    const client = clientOf(asked)
    const attempt = async () => {
      const key = await newKey('api')
      await clientOf(owner).check({ rule: 'api', key, cost: 20 })
      const { usage } = await client.check({ rule: 'api', key, cost: 3, usage: true })
      const { keys } = await client.usage({ rule: 'api', keys: [key] })
      return [usage?.[1]?.used, keys?.[0]?.usage?.[1]?.used]
    }
    await expect.poll(attempt, POLL).toEqual([23, 23])
  })

  test('reports no ended period, rather than a wrong one', async () => {
    const attempt = async () => {
      const { keys } = await clientOf(asked).usage({ rule: 'api', keys: [await newKey('api')] })
      return keys?.[0]?.usage?.map(({ previous }) => previous)
    }
    await expect.poll(attempt, POLL).toEqual([undefined, undefined])
  })

  test('counts by its billing day', async () => {
    const attempt = async () => {
      const check = {
        rule: 'billed',
        key: await newKey('billed'),
        descriptors: { since: '2025-11-20' },
      }
      await clientOf(owner).check({ ...check, cost: 20 })
      return clientOf(asked).check({ ...check, cost: 3, usage: true })
    }
    await expect.poll(attempt, POLL).toMatchObject({
      decidedBy: 'owner',
      usage: [{ used: 23, renews: expect.stringContaining('-20T00:00') }],
    })
  })

  test('writes a backup that the owner restores, and nothing counts twice', async () => {
    const check = { rule: 'api', key: await newKey('api'), usage: true } as const
    await clientOf(owner).check({ ...check, cost: 20 })
    const file = join(folderOfTest().folder, 'backup')
    await weir('backup', file, '--admin', nodeOf(asked).admin)
    await weir('restore', file, '--admin', nodeOf(owner).admin)
    expect((await clientOf(owner).check({ ...check, cost: 3 })).usage?.[1]?.used).toBe(23)
  })
})
