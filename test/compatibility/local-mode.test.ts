import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { folderOfTest } from '../support/temporary-folder.ts'
import { restore } from './backup-requests.ts'
import { startTestNode, type TestNode } from './frozen.ts'
import { rulesFileOf, samplesOf } from './samples.ts'
import { CLUSTER_NAME, SECOND_MS } from './scenario.ts'

// Release 0.8.0 is the last one with `decided_by: local` and `partition_weights`. Two of its nodes ran
// `local-rules.yaml`. An operator changed a rule and a key, added the rules `set-local` and `set-weighted`
// with these settings, and started a rollout. Then both nodes admitted checks, and one wrote the samples.

const RELEASE = '0.8.0'
const { pathOf } = samplesOf(RELEASE)

/** Each key, its limit, and what each of the two nodes has admitted. */
const KEYS = [
  ['local-bucket', 'alice', 1_000, 21],
  ['local-long', 'alice', 1_000, 22],
  ['local-long', 'vip', 2_000, 23],
  ['local-changed', 'alice', 3_000, 24],
  ['weighted', 'alice', 1_000, 25],
  ['weighted', 'vip', 4_000, 26],
  ['set-local', 'alice', 5_000, 27],
  ['set-weighted', 'alice', 6_000, 28],
] as const

async function start(folder: string): Promise<TestNode> {
  const node = await startTestNode({
    rules: rulesFileOf(RELEASE, 'local-rules.yaml'),
    snapshotFile: join(folder, 'local-snapshot.bin'),
    limitsFile: join(folder, 'local-limits.log'),
    cluster: { name: CLUSTER_NAME, listen: [] },
    clock: { nowMs: () => SECOND_MS + 300_000 },
  })
  onTestFinished(() => node.close())
  return node
}

/** Slow buckets refill from the end of their slice, so no token has returned yet. */
async function expectAllData(node: TestNode) {
  for (const [rule, key, limit, each] of KEYS) {
    const remaining = limit - 2 * each
    expect(await node.check({ rule, key, cost: 0 }), key).toMatchObject({ rule, limit, remaining })
    const inspection = node.inspect(rule, key)
    const counts = 'limits' in inspection ? (inspection.limits[0]?.counts ?? []) : []
    const counted = counts.reduce((sum, { tokens }) => sum + tokens, 0)
    expect(counted, `${rule} ${key}`).toBe(2 * each)
  }
}

describe(`what release ${RELEASE} wrote in local mode has all counts and limits:`, () => {
  test('its data directory, with the rollout, also after a further restart', async () => {
    const { folder } = folderOfTest()
    for (const name of ['local-snapshot.bin', 'local-limits.log'])
      copyFileSync(pathOf(name), join(folder, name))
    const first = await start(folder)
    await expectAllData(first)
    expect((await first.admin.inject('/api/v1/rollouts')).json().rollouts).toMatchObject([
      { rule: 'set-weighted', limits: [{ rate: '7000/month' }], state: 'running', author: 'ana' },
    ])
    await first.close()
    await expectAllData(await start(folder))
  })

  test('its backup', async () => {
    const node = await start(folderOfTest().folder)
    await restore(node, readFileSync(pathOf('local.backup')))
    await expectAllData(node)
  })
})
