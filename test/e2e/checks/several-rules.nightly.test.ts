import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { repeatIfLate } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

const RULES = `version: 1
rules:
  - { name: user, limits: [{ rate: 10/d }] }
  - { name: hourly, limits: [{ rate: 20/h }] }
  - { name: daily, limits: [{ rate: 100/d }] }
  - { name: large, limits: [{ rate: 1000/30d }] }
`

const cluster = temporaryCluster(3, RULES)
let keys = 0

async function usedKey(owner: RealNode, rule: string, cost: number) {
  const step = { rule, key: await keyOwnedBy(owner, rule, `key${keys++}`) }
  expect((await checkAt(owner, { ...step, cost })).allowed).toBe(true)
  return step
}

test('teammates pass while a used-up user sends 25 checks at once', async () => {
  const [, ofTeam, ofUser] = cluster.nodes as [RealNode, RealNode, RealNode]
  for (const entry of cluster.nodes) {
    await repeatIfLate(cluster.nodes, async () => {
      const [team, user] = [await usedKey(ofTeam, 'hourly', 11), await usedKey(ofUser, 'user', 10)]
      const users = Array.from({ length: 34 }, (_, at) =>
        at < 25 ? user : { rule: 'user', key: `key${keys++}` },
      )
      const answers = await Promise.all(users.map((one) => checkAt(entry, { all: [team, one] })))
      expect(answers.map(({ allowed }) => allowed)).toEqual(users.map((one) => one !== user))
    })
  }
})

test.each([
  { rule: 'daily', refund: 0, remaining: 30 },
  { rule: 'large', refund: 0, remaining: 930 },
  { rule: 'daily', refund: 5, remaining: 35 },
])(
  'a refused check and a refund of $refund leave $remaining after a pause of the owner',
  async ({ rule, refund, remaining }) => {
    const [entry, owner] = cluster.nodes as [RealNode, RealNode]
    const [team, user] = [await usedKey(owner, rule, 70), await usedKey(entry, 'user', 10)]
    await cluster.nextGossipOf(owner, rule)
    // An answer of the owner closes the circuit breaker.
    const stateAt = (node: RealNode) =>
      expect.poll(() => checkAt(node, { ...team, cost: 0 }), { timeout: PATIENCE_MS })
    await stateAt(entry).toMatchObject({ decidedBy: 'owner' })
    owner.process.kill('SIGSTOP')
    try {
      const [answer] = await Promise.all([
        checkAt(entry, { all: [{ ...team, cost: 10 }, user] }),
        refund > 0 && fetchJson(`${entry.url}/v1/refund`, { ...team, cost: refund }),
        delay(400),
      ])
      expect(answer.allowed).toBe(false)
    } finally {
      owner.process.kill('SIGCONT')
    }
    for (const node of cluster.nodes) await cluster.nextGossipOf(node, rule)
    await stateAt(owner).toMatchObject({ consistency: 'exact', remaining })
  },
)
