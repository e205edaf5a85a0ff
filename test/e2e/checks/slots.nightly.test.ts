import { expect, test } from 'vitest'
import { openClient } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { within } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

const RULES = `version: 1
rules:
  - name: partner
    limits: [{ rate: 50/s, burst: 1 }]
`
const CHECK = { rule: 'partner', key: 'api', maxWaitMs: 10_000 }
const REQUESTS = 400
const SLOT_MS = 20
/** A new owner may repeat or skip a few slots. */
const SLACK_MS = 8 * SLOT_MS
/**
 * A node that has just started can need more than the default time for 200 checks. Their sender would
 * then give the slots back and ask again, so that slots repeat although no node has died.
 */
const FLAGS = ['--forward-timeout-ms', '1000']

test.for([
  ['the owner stays', undefined],
  ['the owner dies after half of the answers', REQUESTS / 2],
  ['the owner dies after the first answer', 1],
] as const)('400 requests at once start at 50/s: %s', async ([, killAfter]) => {
  const cluster = await clusterOfTest(3, RULES, FLAGS)
  const url = cluster.nodes.map((node) => node.url)
  const client = openClient(url, { onFailure: 'closed' })
  const state = await client.check({ ...CHECK, cost: 0 })
  const owner = cluster.named('owner' in state ? state.owner : '')
  // The others forward the checks, so each knows only a part of the slots.
  const others = cluster.nodes.filter((node) => node !== owner)
  const clients = others.map(({ url }) => openClient(url, { onFailure: 'closed' }))

  // On a slow machine, a node rejects some checks as overload.
  const decide = (at: number) =>
    within(PATIENCE_MS, async () => {
      const answer = await (clients[at % clients.length] ?? client).check(CHECK)
      return answer.failure === undefined && answer
    })

  let answered = 0
  const firstMs = performance.now()
  const starts = Array.from({ length: REQUESTS }, async (_, at) => {
    const answer = await decide(at)
    if (++answered === killAfter) owner.process.kill('SIGKILL')
    const delayMs = 'delayMs' in answer ? (answer.delayMs ?? 0) : 0
    return {
      ...answer,
      answeredMs: performance.now() - firstMs,
      delayMs,
    }
  })
  const answers = await Promise.all(starts)
  expect(answers.find(({ allowed }) => !allowed)).toBeUndefined()
  // A delay counts from its decision, which lies between the first request and its own answer.
  const sorted = (times: number[]) => times.sort((one, other) => one - other)
  const earliest = sorted(answers.map(({ delayMs }) => delayMs))
  const latest = sorted(answers.map(({ delayMs, answeredMs }) => answeredMs + delayMs))
  for (const at of answers.keys()) {
    expect(earliest[at], `start ${at}`).toBeLessThanOrEqual(at * SLOT_MS + SLACK_MS)
    expect(latest[at], `start ${at}`).toBeGreaterThanOrEqual(at * SLOT_MS - SLACK_MS)
  }
  // The former owner may have decided all of them. This check reaches the new one.
  const next = await decide(0)
  const nextStartMs = performance.now() - firstMs + ('delayMs' in next ? (next.delayMs ?? 0) : 0)
  expect(nextStartMs).toBeGreaterThanOrEqual(REQUESTS * SLOT_MS - SLACK_MS)
})
