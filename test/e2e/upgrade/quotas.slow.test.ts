import { expect, test } from 'vitest'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

const RULES = `version: 1
rules:
  - { name: month, limits: [{ rate: 100/month }] }
  - { name: both, limits: [{ rate: 100/week }, { rate: 100/year }] }
  - { name: billed, limits: [{ rate: 100/month }], billing_day: '{descriptor.since}' }
`
const descriptors = { since: new Date(Date.now() - 10 * 86_400_000).toISOString() }
const CHECKS = ['month', 'both', 'billed'].flatMap((rule) =>
  Array.from({ length: 20 }, (_, at) => ({ rule, key: `customer-${at}`, descriptors })),
)

async function remainingAfterUse(node: RealNode): Promise<number[]> {
  const remaining = new Set<number>()
  for (const check of CHECKS) remaining.add((await checkAt(node, { ...check, cost: 7 })).remaining)
  return [...remaining]
}

test('counts with dates keep their sums through a rollback and an upgrade', async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster(RULES)
  const first = await cluster.launch('n1', [], PATIENT_FORWARDS)
  expect(await remainingAfterUse(first)).toEqual([93])

  const old = await cluster.launch('n2', first.peer, PATIENT_FORWARDS, releasedCommand())
  await cluster.settled(2)
  expect(await remainingAfterUse(old)).toEqual([86])
  expect(await endNode(first, 'SIGTERM')).toBe(0)
  expect(await remainingAfterUse(old)).toEqual([79])

  const last = await cluster.launch('n3', old.peer, PATIENT_FORWARDS)
  await cluster.settled(2)
  expect(await endNode(old, 'SIGTERM')).toBe(0)
  expect(await remainingAfterUse(last)).toEqual([72])
  expect(complaintsOf(cluster.nodes)).toEqual([])
}, 600_000)
