import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

const BURST = 10
const RULES = `version: 1
rules:
  - name: api
    limits: [{ rate: ${BURST}/d }]
`
/** Longer than three nodes need to agree on their caps. */
const AGREEMENT_MS = 5_000

const check = (node: RealNode, key: string, cost = 1) => checkAt(node, { rule: 'api', key, cost })

test('owners decide a rule with overshoot until no node runs 0.5.0', async ({ skip }) => {
  const missing = releaseMissing('0.5.0')
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster(`${RULES}    overshoot: 4\n`)
  const oldRules = join(cluster.folder, 'old-rules.yaml')
  writeFileSync(oldRules, RULES)
  const oldFlags = [...PATIENT_FORWARDS, '--rules', oldRules]
  const old = await cluster.launch('n1', [], oldFlags, releasedCommand('0.5.0'))
  const seed = await cluster.launch('n2', old.peer, PATIENT_FORWARDS)
  await cluster.launch('n3', old.peer, PATIENT_FORWARDS)
  await cluster.settled(3)
  await delay(AGREEMENT_MS)

  const keys = await Promise.all(cluster.live.map((node) => keyOwnedBy(node, 'api', 'mixed')))
  for (const key of keys) {
    for (let used = 0; used < BURST + 3; used++) {
      const answer = await check(cluster.live[used % 3] as RealNode, key)
      expect(answer.decidedBy).not.toBe('at_once')
      const remaining = Math.max(0, BURST - used - 1)
      expect(answer).toMatchObject({ allowed: used < BURST, remaining })
    }
  }

  expect(await endNode(old, 'SIGTERM')).toBe(0)
  await cluster.launch('n1', seed.peer, PATIENT_FORWARDS)
  await cluster.settled(3)
  let asked = 0
  for (const node of cluster.live) {
    const atOnce = await within(DEADLINE_MS, async () => {
      const answer = await check(node, `new-${asked++}`)
      return answer.decidedBy === 'at_once' && answer
    })
    expect(atOnce).toMatchObject({ allowed: true, consistency: 'bounded', overshootBound: 4 })
    for (const key of keys) expect((await check(node, key, 0)).remaining).toBe(0)
  }
  expect(complaintsOf(cluster.nodes)).toEqual([])
}, 600_000)
