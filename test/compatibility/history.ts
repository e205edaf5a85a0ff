import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startTestNode } from './frozen.ts'
import { CLUSTER_NAME, HISTORY_MS, HISTORY_URLS } from './scenario.ts'
import { upgradedRules } from './upgrade-steps.ts'

/**
 * Starts a node with copies of the timeline and the usage files in the folder of a release. Returns
 * its answers to `HISTORY_URLS`.
 */
export async function readHistory(folder: string): Promise<unknown[]> {
  const copy = await mkdtemp(join(tmpdir(), 'weir-history-'))
  try {
    await cp(folder, copy, { recursive: true })
    const rules = join(copy, 'rules.yaml')
    await writeFile(rules, upgradedRules(await readFile(rules, 'utf8')))
    const node = await startTestNode({
      name: 'reader',
      rules,
      timelineFile: join(copy, 'timeline.json'),
      usageFolder: join(copy, 'usage'),
      keysMax: 10_000,
      clock: { nowMs: () => HISTORY_MS },
      // The hashes of keys depend on this name.
      cluster: { name: CLUSTER_NAME, listen: [] },
    })
    const answers = HISTORY_URLS.map(async (url) => (await node.admin.inject(url)).json())
    return await Promise.all(answers).finally(() => node.close())
  } finally {
    await rm(copy, { recursive: true })
  }
}
