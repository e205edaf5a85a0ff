import { execFile } from 'node:child_process'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { browserOfTest, openPage } from '../../support/http/browser.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'

// A node that does not wait for its silent seeds enforces the full limits alone. This looks healthy, so
// the log, `weir doctor` and the live page say it.

const cluster = new RealCluster()
let node: RealNode

beforeAll(async () => {
  await cluster.prepare()
  // No node answers multicast questions of this cluster, and no error shows it.
  node = await cluster.launch(
    'n1',
    ['mdns'],
    ['--cluster-name', `alone-${process.pid}`, '--wait-for-seeds', 'false'],
  )
  await within(PATIENCE_MS, async () => (await fetch(`${node.url}/readyz`)).ok)
})
afterAll(() => cluster.stop())

const REASON = 'no other node has answered at mdns'

test('the log warns about a node that starts alone', () => {
  expect(node.log.filter((line) => line.includes('"joined_alone"'))).toHaveLength(1)
})

test('weir doctor warns about it', async () => {
  const args = [WEIR_COMMAND, 'doctor', '--admin', node.admin]
  const output = await new Promise((resolve) => {
    execFile(process.execPath, args, (_, stdout) => resolve(stdout))
  })
  expect(output).toMatch(new RegExp(`FAIL +members +this node has found no other node: ${REASON}`))
})

test('the live page warns about it', async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const { page, complaints } = await openPage(browser, node.admin)
  const problems = page.getByRole('region', { name: 'What to do now' })
  await problems.getByText(`this node has found no other node: ${REASON}`).waitFor()
  expect(complaints).toEqual([])
})
