import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { parseRetryAfterMs } from '../../../src/sdk/client/failure.ts'
import { type Client, createClient } from '../../../src/sdk/client/index.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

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

test('an open stream does not keep a program running, and a long turn is no deadline', async () => {
  const program = `
    import { subscribe } from 'node:diagnostics_channel'
    import { createClient } from '${new URL('../../../dist/bin/client.js', import.meta.url)}'
    const sockets = []
    subscribe('net.client.socket', ({ socket }) => sockets.push(socket))
    const client = createClient({ url: '${cluster.nodes[0]?.url}', onFailure: 'closed', deadlineMs: 2000 })
    const check = () => client.check({ rule: 'demo', key: 'program', cost: 0 })
    // The second connection is the stream. Its request has fewer than 200 bytes.
    while (!(sockets[1]?.bytesWritten > 200)) await check()
    const answer = check()
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100)
    console.log((await answer).reason)`
  const words = ['--input-type=module', '--eval', program]
  const { stdout } = await promisify(execFile)(process.execPath, words, { timeout: PATIENCE_MS })
  expect(stdout).toBe('under_limit\n')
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
