import { describe, expect, test } from 'vitest'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

const RATE = { rate: '100/m', burst: 20 }
const RULES = [
  { name: 'quota', limits: [{ rate: '1000/month' }] },
  { name: 'silent', limits: [{ rate: '1000/month' }], headers: 'none' },
  { name: 'rate', limits: [RATE] },
  { name: 'plan', limits: [RATE, { rate: '100000/month' }] },
  { name: 'fast', limits: [{ rate: '40/s' }] },
  { name: 'small', limits: [{ rate: '30/m', burst: 4 }] },
]

describe.each([
  { nodes: 3, overshoot: '1/node' },
  { nodes: 10, overshoot: '1/node' },
  { nodes: 3, overshoot: 11 },
  { nodes: 10, overshoot: 11 },
])('on $nodes nodes with overshoot $overshoot', ({ nodes, overshoot }) => {
  /** A caller asks three nodes in turn. The second one owns its key. */
  async function start() {
    const rules = RULES.map((rule) => ({ ...rule, overshoot }))
    const cluster = await MemoryCluster.start(nodes, { version: 1, rules })
    await cluster.pause(10_000)
    const callerOf = (rule: string) => {
      const check = { rule, key: cluster.keyOf(rule, 1) }
      let sent = 0
      return () => cluster.check(check, sent++ % 3)
    }
    return { cluster, callerOf }
  }

  test('a slow caller reads what it has left', async () => {
    const { cluster, callerOf } = await start()
    const callers = ['quota', 'rate', 'plan', 'silent'].map(callerOf)
    for (let sent = 0; sent < 6; sent++) {
      const decidedBy = sent % 3 === 1 ? 'owner' : 'at_once'
      const answers = []
      for (const call of callers) answers.push(await call())
      expect(answers).toMatchObject([
        { remaining: 999 - sent, decidedBy: nodes > 8 ? 'owner' : decidedBy },
        { remaining: 19, resetMs: 600, decidedBy },
        { remaining: 19, resetMs: 600, decidedBy },
        { allowed: true, decidedBy },
      ])
      await cluster.pause(2_000)
    }
  })

  test('a client that obeys the numbers sends nine tenths of its limit', async () => {
    const { cluster, callerOf } = await start()
    const call = callerOf('fast')
    let admitted = 0
    for (const endMs = Date.now() + 20_000; Date.now() < endMs;) {
      const { allowed, remaining, resetMs } = await call()
      if (allowed) admitted += 1
      // The header has whole seconds.
      await cluster.pause(Math.ceil((1_000 * Math.ceil(resetMs / 1_000)) / (remaining + 1)))
    }
    expect(admitted).toBeGreaterThanOrEqual(720)
  })

  test.each(['rate', 'small'])('no wait ends in a refusal: %s', async (rule) => {
    const { cluster, callerOf } = await start()
    const call = callerOf(rule)
    const areAllowed: boolean[] = []
    for (let answer = await call(); areAllowed.length < 25; areAllowed.push(answer.allowed)) {
      while (answer.allowed) answer = await call()
      await cluster.pause(1_000 * Math.ceil(answer.retryAfterMs / 1_000))
      answer = await call()
    }
    expect(areAllowed).not.toContain(false)
  })
})
