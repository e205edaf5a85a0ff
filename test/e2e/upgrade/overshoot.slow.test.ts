import { expect, test } from 'vitest'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

const [BURST, OVERSHOOT] = [20, 4]
const RULES = `version: 1
rules:
  - { name: api, limits: [{ rate: ${BURST}/d }], overshoot: ${OVERSHOOT} }
`

const check = (node: RealNode, key: string, cost = 1) => checkAt(node, { rule: 'api', key, cost })

test('each release admits keys of the other at once, within the bound', async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster(RULES)
  const old = await cluster.launch('n1', [], PATIENT_FORWARDS, releasedCommand())
  const current = await cluster.launch('n2', old.peer, PATIENT_FORWARDS)
  await cluster.settled(2)

  let keyCount = 0
  for (const [asked, owner] of [
    [old, current],
    [current, old],
  ] as const) {
    // Owners decide until the nodes have agreed on their caps.
    const key = await within(DEADLINE_MS, async () => {
      const fresh = await keyOwnedBy(owner, 'api', `key-${keyCount++}`)
      return (await check(asked, fresh)).decidedBy === 'at_once' && fresh
    })
    await expect
      .poll(() => check(owner, key, 0), { timeout: DEADLINE_MS })
      .toMatchObject({ remaining: BURST - 1 })
    let admitted = 1
    for (let sent = 0; sent < 2 * BURST; sent++)
      if ((await check(sent % 2 === 0 ? asked : owner, key)).allowed) admitted++
    expect(admitted).toBeGreaterThanOrEqual(BURST)
    expect(admitted).toBeLessThanOrEqual(BURST + OVERSHOOT)
  }
  expect(complaintsOf(cluster.nodes)).toEqual([])
}, 600_000)
