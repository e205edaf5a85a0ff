import { expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { endNode, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { DEADLINE_MS } from './mixed-cluster.ts'
import { PREVIOUS_RELEASE, releasedCommand, releaseMissing } from './released-build.ts'

const RULES = `version: 1
rules:
  - name: tokens
    limits: [{ rate: 100/d, algorithm: fixed-window, opens: first-hit }]
`
const KEYS = Array.from({ length: 40 }, (_, at) => `user-${at}`)

function post({ url }: RealNode, path: string, key: string, cost: number): Promise<Answer> {
  return fetchJson(url + path, { rule: 'tokens', key, cost })
}

test('a node of the previous release knows the debts of a dead owner', async ({ skip }) => {
  const missing = releaseMissing(PREVIOUS_RELEASE)
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster(RULES)
  const old = await cluster.launch('n1', [], [], releasedCommand())
  const owner = await cluster.launch('n2', old.peer)
  await cluster.settled(2)
  const owned: string[] = []
  for (const key of KEYS) {
    if ((await post(owner, '/v1/penalty', key, 250)).owner === 'n2') owned.push(key)
  }
  expect(owned.length).toBeGreaterThan(0)
  // The old node gets the counts of a key with the answer to a check.
  for (const key of owned) {
    await within(DEADLINE_MS, async () => {
      return (await post(old, '/v1/check', key, 1)).decidedBy === 'owner'
    })
  }

  await endNode(owner, 'SIGKILL')
  const [first = ''] = owned
  await within(DEADLINE_MS, async () => (await post(old, '/v1/check', first, 0)).owner === 'n1')
  for (const key of owned) expect((await post(old, '/v1/check', key, 0)).allowed).toBe(false)
}, 600_000)
