import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createNode } from '../../src/index.ts'
import { startTestNode } from '../support/in-process/test-node.ts'
import { folderOfTest } from '../support/temporary-folder.ts'

const rules = [{ name: 'api', limits: [{ rate: '1/s' }], limits_from_request: true }]

test.each(['listenRedis', 'listenRls'] as const)(
  '%s opens nothing once the node closes',
  async (method) => {
    const node = await createNode({ rules })
    const listening = expect(node[method]('127.0.0.1:0')).rejects.toThrow('the node is closed')
    await node.close()
    await listening
  },
)

test('only a node that has started writes its timeline', async () => {
  const { folder } = folderOfTest()
  const options = { rules, timelineFile: join(folder, 'timeline.json') }
  const snapshotFile = join(folder, 'missing', 'snapshot')
  await expect(startTestNode({ ...options, snapshotFile })).rejects.toThrow('missing')
  expect(existsSync(options.timelineFile)).toBe(false)
  await (await startTestNode(options)).close()
  expect(existsSync(options.timelineFile)).toBe(true)
})
