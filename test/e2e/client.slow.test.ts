import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { parseRetryAfterMs } from '../../src/sdk/client/failure.ts'
import { type Client, createClient } from '../../src/sdk/client/index.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { type RealNode, within } from '../support/real-node.ts'
import { temporaryCluster } from '../support/test-clusters.ts'

const KEYS = Array.from({ length: 30 }, (_, number) => `user-${number}`)

const cluster = temporaryCluster(3)
let client: Client

beforeAll(() => {
  const url = cluster.nodes.map((node) => node.url)
  // Long enough for a busy machine. A node that does not respond costs half of it.
  client = createClient({ url, onFailure: 'closed', deadlineMs: 10_000 })
})
afterAll(() => client.close())

async function checkKeys() {
  return Promise.all(KEYS.map((key) => client.check({ rule: 'demo', key })))
}

test('a client that knows all nodes asks the owner of each key', async () => {
  // The first answers tell the names of the nodes, the second ones the owners. On a busy machine, an
  // owner may be late once, and another node answers.
  let answers = await checkKeys()
  await within(PATIENCE_MS, async () => {
    answers = await checkKeys()
    return answers.every((one) => one.failure === undefined && one.node === one.owner)
  })
  for (const answer of answers) {
    expect(answer).toMatchObject({ allowed: true, decidedBy: 'owner' })
  }
})

test('every check has an answer while a node does not respond, and after it is killed', async () => {
  const { process: child } = cluster.nodes[1] as RealNode
  child.kill('SIGSTOP')
  const whileStopped = await checkKeys()
  child.kill('SIGKILL')
  const afterKill = await checkKeys()
  expect([...whileStopped, ...afterKill].filter(({ failure }) => failure !== undefined)).toEqual([])
})

// Here, because the threads of other tests cannot change their time zone.
test.each(['America/New_York', 'Asia/Tokyo'])('a date without a zone is GMT in %s', (zone) => {
  vi.stubEnv('TZ', zone)
  expect(new Date(0).getHours()).not.toBe(0)
  expect(parseRetryAfterMs('Thu Jan  1 00:00:30 2026', Date.UTC(2026, 0, 1))).toBe(30_000)
  vi.unstubAllEnvs()
})
