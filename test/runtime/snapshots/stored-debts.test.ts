import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startTestNode } from '../../support/in-process/test-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

/** At this time, release 0.3.0 wrote the sample after a penalty of 250 under a limit of 100/d. */
const NOW_MS = 1_800_000_000_000

test('the debts in a snapshot of release 0.3.0 count beyond the burst', async () => {
  const snapshotFile = join(folderOfTest().folder, 'snapshot')
  copyFileSync(new URL('../samples/debt-0.3.0.bin', import.meta.url), snapshotFile)
  const node = await startTestNode({
    rules: [{ name: 'api', limits: [{ rate: '100/d' }] }],
    snapshotFile,
    clock: { nowMs: () => NOW_MS },
  })
  onTestFinished(() => node.close())
  // One process has three actors. The first has the burst and 13 tokens that may be back within the slice.
  expect(node.inspect('api', 'ann')).toMatchObject({
    limits: [{ level: 100 + 113 + 24, counts: [{ tokens: 113 }, { tokens: 113 }, { tokens: 24 }] }],
  })
})
