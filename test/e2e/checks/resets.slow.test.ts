import { expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { PATIENT_FORWARDS, repeatIfLate } from '../../support/processes/late-owners.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

const LIMIT = 50
const RULES = `version: 1
rules:
  - { name: login, limits: [{ rate: ${LIMIT}/15m }], block: 15m }
  - { name: jobs, limits: [{ rate: 4/h }] }
  - { name: tokens, limits: [{ rate: 1000/d }] }
`

const cluster = temporaryCluster(3, RULES, PATIENT_FORWARDS)

const post = fetchJson<Answer & { readonly reservation: string }>

/** Asks all nodes in turn, 40 times a second, until a reset key is refused for a while again. */
async function admittedAfterReset(key: string, resetting: RealNode): Promise<number> {
  const check = { rule: 'login', key }
  const { url } = cluster.nodes[0] as RealNode
  await post(`${url}/v1/check`, { ...check, cost: LIMIT })
  await post(`${url}/v1/check`, check)
  let admitted = 0
  let refusedInRow = Number.NEGATIVE_INFINITY
  const ask = async (node: RealNode) => {
    const { allowed } = await post(`${node.url}/v1/check`, check)
    admitted += allowed ? 1 : 0
    refusedInRow = allowed ? 0 : refusedInRow + 1
  }
  const reset = async () => {
    await post(`${resetting.admin}/v1/reset`, check)
    refusedInRow = 0
  }
  const asked: Promise<void>[] = []
  for (let count = 0; refusedInRow < 20; count++) {
    asked.push(ask(cluster.nodes[count % cluster.nodes.length] as RealNode))
    if (count === 10) asked.push(reset())
    await new Promise((resume) => setTimeout(resume, 25))
  }
  await Promise.all(asked)
  return admitted
}

test('a reset of a blocked key returns its whole limit, whichever node owns the key', async () => {
  for (const owner of cluster.nodes) {
    await repeatIfLate(cluster.nodes, async (attempt) => {
      const admitted = cluster.nodes.map(async (resetting) => {
        const key = await keyOwnedBy(owner, 'login', `blocked-${resetting.name}-${attempt}`)
        return admittedAfterReset(key, resetting)
      })
      // On a busy machine, other nodes decide a few checks, because the owner does not answer in time.
      for (const count of await Promise.all(admitted)) {
        expect(Math.abs(count - LIMIT)).toBeLessThanOrEqual(0.1 * LIMIT)
      }
    })
  }
})

test('a settlement describes the key by the limits that it has now, at every node', async () => {
  for (const node of cluster.nodes) {
    await repeatIfLate(cluster.nodes, async (attempt) => {
      const check = { rule: 'tokens', key: `lowered-${node.name}-${attempt}` }
      const { reservation } = await post(`${node.url}/v1/reserve`, check)
      const limits = [{ rate: '4/d' }]
      await post(`${node.admin}/api/v1/rate-limits?wait=all`, { ...check, limits })
      for (const { url } of cluster.nodes) {
        const settled = await post(`${url}/v1/settle`, { reservation, cost: 1 })
        expect(settled).toMatchObject({ limit: 4, remaining: 3 })
      }
      const state = await post(`${node.url}/v1/check`, { ...check, cost: 0 })
      expect(state).toMatchObject({ limit: 4, remaining: 3 })
    })
  }
})

/**
 * Returns whether a settlement has returned tokens that a reset had returned before. `first` gets the
 * requests before the owner changes.
 */
async function returnsTwice(
  key: string,
  first: RealNode,
  changeOwner: () => Promise<void>,
): Promise<boolean> {
  const check = { rule: 'jobs', key, cost: 4 }
  const { reservation } = await post(`${first.url}/v1/reserve`, check)
  await post(`${first.admin}/v1/reset`, { rule: 'jobs', key })
  expect(await post(`${first.url}/v1/check`, check)).toMatchObject({ allowed: true })
  await changeOwner()
  const second = cluster.live.at(-1) as RealNode
  await post(`${second.url}/v1/settle`, { reservation, cost: 0 })
  return (await post(`${second.url}/v1/check`, check)).allowed
}

test('a settlement returns no tokens that a reset has returned', async () => {
  for (const owner of cluster.nodes) {
    await repeatIfLate(cluster.nodes, async (attempt) => {
      const key = await keyOwnedBy(owner, 'jobs', `reset-${attempt}`)
      expect(await returnsTwice(key, cluster.named('n1'), async () => undefined)).toBe(false)
    })
  }
})

if (runsAllCases()) {
  test.each(['SIGTERM', 'SIGKILL'] as const)('also if the owner ends by %s', async (signal) => {
    const owner = cluster.live.at(-1) as RealNode
    const key = await keyOwnedBy(owner, 'jobs', signal)
    const isReturned = await returnsTwice(key, owner, async () => {
      await cluster.nextGossipOf(owner, 'tokens')
      await endNode(owner, signal)
      await cluster.settled(cluster.live.length)
    })
    expect(isReturned).toBe(false)
  })
}
