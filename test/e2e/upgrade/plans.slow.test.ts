import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { openClient } from '../../support/http/test-servers.ts'
import { changeLimit } from '../../support/limits/limit-changes.ts'
import { weir } from '../../support/processes/key-change.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster, type Version } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

// The usage, billing days, grants and backups, with one node of each release.

const RULES = `version: 1
rules:
  - { name: api, limits: [{ rate: 500/d }, { rate: 1000/year }] }
  - { name: billed, limits: [{ rate: 1000/month }], billing_day: '{descriptor.since}' }
`
const ZONED_DAY = '2025-11-20T01:00+01:00[Europe/Berlin]'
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

  test('reports the ended period, which invoices need', async () => {
    const attempt = async () => {
      const { keys } = await clientOf(asked).usage({ rule: 'api', keys: [await newKey('api')] })
      return keys?.[0]?.usage?.map(({ previous }) => previous?.used)
    }
    await expect.poll(attempt, POLL).toEqual([undefined, 0])
  })

  test('gives a grant that the owner applies', async () => {
    const key = await newKey('api')
    const response = await fetch(`${nodeOf(asked).admin}/api/v1/grants`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ rule: 'api', key, id: 'ticket-1', amount: 5 }),
    })
    expect(response.ok, await response.text()).toBe(true)
    const check = () => clientOf(owner).check({ rule: 'api', key, cost: 0, usage: true })
    await expect.poll(check, POLL).toMatchObject({ usage: [{}, { limit: 1_005, granted: 5 }] })
  })

  test('counts by its billing day', async () => {
    const attempt = async () => {
      const check = {
        rule: 'billed',
        key: await newKey('billed'),
        descriptors: { since: ZONED_DAY },
      }
      await clientOf(owner).check({ ...check, cost: 20 })
      return clientOf(asked).check({ ...check, cost: 3, usage: true })
    }
    await expect.poll(attempt, POLL).toMatchObject({
      decidedBy: 'owner',
      usage: [{ used: 23, renews: expect.stringContaining('-20T00:00') }],
    })
  })

  test('sets a billing day with a zone, which the owner applies', async () => {
    const target = { rule: 'billed', key: await newKey('billed') }
    const change = { ...target, limits: [{ rate: '7/month' }], billing_day: ZONED_DAY }
    await changeLimit(nodeOf(asked), 'POST', '', change)
    await expect
      .poll(() => clientOf(owner).check({ ...target, cost: 0, usage: true }), POLL)
      .toMatchObject({ usage: [{ limit: 7, renews: expect.stringContaining('-20T00:00') }] })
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
