import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { describe, expect, onTestFinished, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { createClient } from '../../../src/sdk/client/index.ts'
import { RateLimitClient } from '../../support/envoy/rate-limit-client.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { PATIENT_FORWARDS, repeatIfLate } from '../../support/processes/late-owners.ts'
import { admittedBy, checkAt } from '../../support/processes/node-requests.ts'
import { clusterOf, inspectionOf, keyOwnedBy } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'
import { RedisClient } from '../../support/redis/redis-client.ts'

// Three real processes, with limits that do not refill during a test. `three-nodes.nightly.test.ts`
// measures rates and times under full load.

const LIMIT = 30
const RULES = `version: 1
rules:
  - name: api
    match: { descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: ${LIMIT}/30d }]
  - { name: redis, limits: [{ rate: 1/d }], limits_from_request: true }
`
const LISTENERS = ['--rls', '127.0.0.1:0', '--redis', '127.0.0.1:0']

const cluster = temporaryCluster(3, RULES, [...LISTENERS, ...PATIENT_FORWARDS])

/** Clients at each node check a key until they are refused. Returns all answers. */
async function useUp(nodes: readonly RealNode[], key: string): Promise<Answer[]> {
  const answers: Answer[] = []
  const clients = [...nodes, ...nodes, ...nodes].map(async (node) => {
    for (let isAllowed = true; isAllowed && answers.length < 10 * LIMIT;) {
      const answer = await checkAt(node, { rule: 'api', key })
      answers.push(answer)
      isAllowed = answer.allowed
    }
  })
  await Promise.all(clients)
  return answers
}

const admitted = (answers: readonly Answer[]) => answers.filter(({ allowed }) => allowed).length

describe('three nodes', () => {
  test('admit what one bucket would, no more and no less', async () => {
    await repeatIfLate(cluster.nodes, async (attempt) => {
      expect(admitted(await useUp(cluster.nodes, `hot-${attempt}`))).toBe(LIMIT)
    })
  })

  test('count one limit for the client, the command and Envoy', async () => {
    const [n1, n2, n3] = cluster.nodes as [RealNode, RealNode, RealNode]
    const envoy = new RateLimitClient(n2.rls ?? '')
    onTestFinished(() => envoy.close())
    const client = createClient({ url: n1.url, onFailure: 'open', deadlineMs: PATIENCE_MS })
    onTestFinished(() => client.close())
    await repeatIfLate(cluster.nodes, async (attempt) => {
      const key = `shared-${attempt}`
      expect(await client.check({ rule: 'api', key })).toMatchObject({ remaining: 29 })
      const descriptors = [{ entries: [{ key: 'user', value: key }] }]
      expect(await envoy.call({ domain: 'shop', descriptors })).toMatchObject({
        statuses: [{ limitRemaining: 28 }],
      })
      const words = ['check', '--url', n3.url, '--rule', 'api', '--key', key, '-o', 'json']
      const { stdout } = await promisify(execFile)(process.execPath, [WEIR_COMMAND, ...words])
      expect(JSON.parse(stdout)).toMatchObject({ remaining: 27 })
    })
  })

  test('count one limit for Redis clients', async () => {
    await repeatIfLate(cluster.nodes, async (attempt) => {
      const remaining: unknown[] = []
      for (const node of cluster.nodes) {
        const client = await RedisClient.open(node.redis ?? '')
        const reply = await client.send(`CL.THROTTLE ann-${attempt} 9 1 86400`)
        client.socket.destroy()
        remaining.push((reply as number[])[2])
      }
      expect(remaining).toEqual([9, 8, 7])
    })
  })

  test('hold equal replicas after the last check', async () => {
    const [owner] = cluster.nodes as [RealNode]
    const key = await keyOwnedBy(owner, 'api', 'copied')
    expect(await admittedBy([owner], 'api', key, 20)).toBe(20)
    const countsAt = async (node: RealNode) =>
      (await inspectionOf(node, 'api', key)).limits.flatMap(({ counts }) => counts)
    const counts = await countsAt(owner)
    expect(counts.reduce((sum, { tokens }) => sum + tokens, 0)).toBe(20)
    await expect
      .poll(() => Promise.all(cluster.nodes.map(countsAt)))
      .toEqual([counts, counts, counts])
  })
})

describe('when the owner of a key', () => {
  test('stops, no check is lost, no token is given twice, and it exits with 0', async () => {
    const others = cluster.live
    await repeatIfLate(others, async (attempt) => {
      const owner = await cluster.launch(`leaving-${attempt}`, others[0]?.peer)
      await cluster.settled(others.length + 1)
      const key = await keyOwnedBy(owner, 'api', 'handed-over')
      const before = await admittedBy([owner], 'api', key, 10)
      const [code, answers] = await Promise.all([endNode(owner, 'SIGTERM'), useUp(others, key)])
      expect(code).toBe(0)
      const after = await useUp(others, key)
      expect(before + admitted(answers) + admitted(after)).toBe(LIMIT)
      const { members } = await clusterOf(others[0] as RealNode)
      expect(members.find(({ name }) => name === owner.name)?.state).toBe('left')
    })
  })

  test('is killed, every check is answered, and the next owner has its counts', async () => {
    await cluster.settled(3)
    const [owner, ...others] = cluster.live as [RealNode, RealNode, RealNode]
    const key = await keyOwnedBy(owner, 'api', 'orphan')
    expect(await admittedBy([owner], 'api', key, LIMIT)).toBe(LIMIT)
    for (const node of others) {
      const level = async () => (await inspectionOf(node, 'api', key)).limits[0]?.level
      await expect.poll(level).toBeGreaterThan(LIMIT - 1)
    }
    owner.process.kill('SIGKILL')
    const refused = expect.objectContaining({ allowed: false, reason: expect.any(String) })
    expect(await useUp(others, key)).toEqual(Array(6).fill(refused))
    await cluster.settled(2)
    expect(await useUp(others, key)).toEqual(Array(6).fill(refused))
  })
})
