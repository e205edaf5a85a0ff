import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { restore } from './backup-requests.ts'
import { bookOf } from './frozen.ts'
import { openNode } from './released-node.ts'
import { releasesSince, samplesOf } from './samples.ts'
import { FLEET_USE, SECOND_MS, ZONED_USE } from './scenario.ts'

// Counts under `on_partition: fair` and `overshoot: 1/node`, and billing days with a zone.

const NOW_MS = SECOND_MS + 300_000
/** Half past midnight of the 20th in Berlin. */
const RENEWS_MS = Date.UTC(2026, 0, 19, 23, 30)

describe.each(releasesSince('0.7.0'))('release %s:', (release) => {
  test('its rules file has `fair`, and an overshoot for each node', async () => {
    const { coreRules } = bookOf(await openNode(release, NOW_MS))
    expect(coreRules.filter(({ name }) => name === 'fair' || name === 'per-node')).toMatchObject([
      { name: 'fair', onPartition: 'fair' },
      { name: 'per-node', onPartition: 'fair', overshoot: { tokens: 1, isPerNode: true } },
    ])
  })

  test.each(['directory', 'backup'])('its %s has the counts and billing days', async (source) => {
    const files = { snapshotFile: 'fleet-snapshot.bin', limitsFile: 'fleet-limits.log' }
    const node = await openNode(release, NOW_MS, source === 'directory' ? files : {})
    if (source === 'backup')
      await restore(node, readFileSync(samplesOf(release).pathOf('fleet.backup')))
    for (const check of FLEET_USE) {
      const remaining = 1_000 - check.cost
      expect(await node.check({ ...check, cost: 0 })).toMatchObject({ remaining })
    }
    for (const check of ZONED_USE) {
      const expected = { remaining: 100 - check.cost, resetMs: RENEWS_MS - NOW_MS }
      expect(await node.check({ ...check, cost: 0 }), check.key).toMatchObject(expected)
    }
  })
})
