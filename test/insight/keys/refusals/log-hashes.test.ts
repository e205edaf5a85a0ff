import { join } from 'node:path'
import { pino } from 'pino'
import { expect, test } from 'vitest'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import type { TestNodeSettings } from '../../../support/in-process/test-node.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'

const nodes = nodesToClose()

/** The hash that a node logs when it refuses the key `acme`. */
async function loggedHash(options: Partial<TestNodeSettings> = {}): Promise<string> {
  const lines: string[] = []
  const log = pino({}, { write: (line) => lines.push(line) })
  const rules = [{ name: 'api', limits: [{ rate: '1/d' }] }]
  const node = await nodes.create({ rules, log, ...options })
  for (let n = 0; n < 2; n++) await node.check({ rule: 'api', key: 'acme' })
  await node.close()
  return lines.map((line) => JSON.parse(line)).find(({ event }) => event === 'refused').key_hash
}

test('without a secret file, a stranger cannot compute the hashes in the log with a node of its own', async () => {
  const [own, ofStranger] = [await loggedHash(), await loggedHash()]
  expect(own).toMatch(/^[\w-]{25}$/)
  expect(ofStranger).not.toBe(own)
})

test('a node that keeps its identity also keeps the hashes in its log', async () => {
  const { folder } = folderOfTest()
  const ofNode = (name: string) => loggedHash({ cluster: { identityFile: join(folder, name) } })
  const first = await ofNode('a.key')
  expect([await ofNode('a.key'), await ofNode('b.key')].map((one) => one === first)).toEqual([
    true,
    false,
  ])
})
