import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { folderOfTest } from '../support/temporary-folder.ts'
import { startTestNode, type TestNode } from './frozen.ts'
import { rulesFileOf, samplesOf } from './samples.ts'

/** A node for one test, with the rules of a release and copies of the named samples. Its clock stands still. */
export async function openNode(
  release: string,
  nowMs: number,
  samples: { readonly snapshotFile?: string; readonly limitsFile?: string } = {},
): Promise<TestNode> {
  const { pathOf } = samplesOf(release)
  const { folder } = folderOfTest()
  const files = Object.entries(samples).map(([option, name]) => {
    copyFileSync(pathOf(name), join(folder, name))
    return [option, join(folder, name)]
  })
  const node = await startTestNode({
    ...Object.fromEntries(files),
    rules: rulesFileOf(release),
    clock: { nowMs: () => nowMs },
  })
  onTestFinished(() => node.close())
  return node
}
