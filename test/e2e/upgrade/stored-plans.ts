import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, type TestContext } from 'vitest'
import { openClient } from '../../support/http/test-servers.ts'
import { changeLimit } from '../../support/limits/limit-changes.ts'
import { weir } from '../../support/processes/key-change.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { type Release, releasedCommand, releaseMissing } from './released-build.ts'

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000]
/** It is about noon there, so no period ends during the test. The names have the opposite sign. */
const hours = new Date().getUTCHours() - 12
const ZONE = `timezone: Etc/GMT${hours < 0 ? '' : '+'}${hours}`

const RULES = `version: 1
tiers:
  free: { limits: [{ rate: 1000/month, ${ZONE} }] }
  pro: { limits: [{ rate: 5000/month, ${ZONE} }, { rate: 50000/year, ${ZONE} }] }
rules:
  - { name: calendar, limits: [{ rate: 500/day, ${ZONE} }, { rate: 700/week, ${ZONE} }, { rate: 900/month, ${ZONE} }] }
  - { name: tiered, tier: '{descriptor.plan}', tier_default: free }
  - name: billed
    tier: '{descriptor.plan}'
    tier_default: free
    tiers_count: together
    billing_day: '{descriptor.since}'
`
const NAMES = ['calendar', 'tiered', 'billed']

/** Both plans on each billing day. */
const CUSTOMERS = Array.from({ length: 62 }, (_, at) => ({
  key: `customer-${at}`,
  descriptors: {
    plan: at % 2 === 0 ? 'free' : 'pro',
    since: new Date(Date.now() - 6 * HOUR_MS - (at >> 1) * DAY_MS).toISOString(),
  },
}))

async function usageAt(node: RealNode) {
  const client = openClient([node.url])
  const answers = await Promise.all(NAMES.map((rule) => client.usage({ rule, keys: CUSTOMERS })))
  return answers.map(({ keys }) =>
    keys?.map(({ usage }) => usage?.map(({ limit, used, renews }) => ({ limit, used, renews }))),
  )
}

/** Each customer uses 10 tokens more than its number. The first has own limits, and a further key is blocked. */
async function sellPlans(node: RealNode): Promise<void> {
  const client = openClient([node.url])
  for (const rule of NAMES) {
    for (const [at, customer] of CUSTOMERS.entries()) {
      await client.check({ rule, ...customer, cost: at + 13 })
      await client.refund({ rule, ...customer, cost: 3 })
    }
  }
  const own = { rule: 'billed', key: 'customer-0', limits: [{ rate: '77/month' }] }
  await changeLimit(node, 'POST', '', { ...own, expires: '2099-01-01' })
  await changeLimit(node, 'POST', '', { ...own, key: 'blocked', limits: [{ rate: '0/s' }] })
}

/** The data directory and a backup of the release have the quota of each customer. */
export async function continueWithPlansOf(release: Release, { skip }: TestContext): Promise<void> {
  const missing = releaseMissing(release)
  skip(missing !== undefined, missing)
  const program = releasedCommand(release)
  const cluster = await emptyCluster(RULES)
  const old = await cluster.launch('n1', [], cluster.dataFlags('n1'), program)
  await sellPlans(old)
  const expected = await usageAt(old)
  for (const ofRule of expected)
    expect(ofRule?.map((usage) => usage?.[0]?.used)).toEqual(CUSTOMERS.map((_, at) => at + 10))
  const file = join(folderOfTest().folder, 'counts.backup')
  execFileSync(process.execPath, [program, 'backup', file, '--admin', old.admin])
  expect(await endNode(old, 'SIGTERM')).toBe(0)

  // n1 opens the directory of the release, and then its own. n2 has only the backup.
  for (const name of ['n1', 'n1', 'n2']) {
    const node = await cluster.launch(name, [], cluster.dataFlags(name))
    if (name === 'n1') expect(await usageAt(node)).toEqual(expected)
    await weir('restore', file, '--admin', node.admin)
    expect(await usageAt(node)).toEqual(expected)
    const answer = await openClient([node.url]).check({ rule: 'billed', key: 'blocked' })
    expect(answer).toMatchObject({ allowed: false, limit: 0 })
    expect(await endNode(node, 'SIGTERM')).toBe(0)
  }
}
