import { expect, test, vi } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { DisklessCluster, type DisklessNode } from '../../support/backups/diskless-cluster.ts'
import { quotaRules } from '../../support/backups/quotas.ts'

/** Changes a rule while the other member needs `delayMs` to apply it. */
async function changeWithSlowMember(delayMs: number) {
  const cluster = await DisklessCluster.start(2, { rules: quotaRules() })
  const { limits } = (cluster.nodes[1] as DisklessNode).control
  const applied = new Promise<void>((resolve) => setTimeout(resolve, delayMs))
  vi.spyOn(limits, 'settled').mockReturnValue(applied)
  const startMs = Date.now()
  const entry = { rule: 'api', limits: [{ rate: '7/month' }] }
  const editor = new LimitEditor(cluster.first.control.limits)
  const result = await cluster.until(editor.set(entry, { author: 'ann', waitForAll: true }))
  return { result, waitedMs: Date.now() - startMs }
}

test('a change that waits for all returns when the slowest member applies it', async () => {
  const { result, waitedMs } = await changeWithSlowMember(2_600)
  expect(waitedMs).toBeGreaterThanOrEqual(2_600)
  expect(result).toMatchObject({ acknowledgement: { missing: [] } })
})

test('a member that does not apply a change in time is missing', async () => {
  const { result, waitedMs } = await changeWithSlowMember(60_000)
  expect(result).toMatchObject({ acknowledgement: { missing: ['n2'], isReplicated: true } })
  expect(waitedMs).toBeLessThan(6_000)
})
