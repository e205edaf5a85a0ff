import { expect, test } from 'vitest'
import { openClient } from '../../support/http/test-servers.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

const RULES = `version: 1
rules:
  - name: partner
    limits: [{ rate: 50/s, burst: 1 }]
`
const CHECK = { rule: 'partner', key: 'api', maxWaitMs: 10_000 }
const REQUESTS = 400

test.for([
  ['the owner stays', undefined],
  ['the owner dies after half of the answers', REQUESTS / 2],
  ['the owner dies after the first answer', 1],
] as const)('400 requests at once start at 50/s: %s', async ([name, killAfter]) => {
  const cluster = await clusterOfTest(3, RULES)
  const url = cluster.nodes.map((node) => node.url)
  const client = openClient(url, { onFailure: 'closed' })
  const state = await client.check({ ...CHECK, cost: 0 })
  const owner = cluster.named('owner' in state ? state.owner : '')
  // The others forward the checks, so each knows only a part of the slots.
  const others = cluster.nodes.filter((node) => node !== owner)
  const clients = others.map(({ url }) => openClient(url, { onFailure: 'closed' }))

  let answered = 0
  const firstMs = performance.now()
  const starts = Array.from({ length: REQUESTS }, async (_, at) => {
    const answer = await (clients[at % clients.length] ?? client).check(CHECK)
    if (++answered === killAfter) owner.process.kill('SIGKILL')
    const delayMs = 'delayMs' in answer ? (answer.delayMs ?? 0) : 0
    return {
      ...answer,
      answeredMs: performance.now() - firstMs,
      startMs: performance.now() + delayMs,
    }
  })
  const answers = await Promise.all(starts)
  const startsMs = answers.map(({ startMs }) => startMs)
  const perSecond: number[] = []
  for (const startMs of startsMs) {
    const second = Math.floor((startMs - Math.min(...startsMs)) / 1_000)
    perSecond[second] = (perSecond[second] ?? 0) + 1
  }
  const lastMs = Math.round(Math.max(...answers.map(({ answeredMs }) => answeredMs)))
  const allowed = answers.filter((answer) => answer.allowed).length
  console.log(
    `${name}: ${allowed} allowed, the last after ${lastMs} ms; starts ${perSecond.join(' ')}`,
  )
  expect(allowed).toBe(REQUESTS)
  // An answer that is late on its way starts late.
  for (const count of perSecond.slice(0, 7)) expect(Math.abs(count - 50)).toBeLessThanOrEqual(8)
})
