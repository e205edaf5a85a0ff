import { describe, expect, it } from 'vitest'
import type { Message } from '../../cluster/message.ts'
import { COUNT_NUMBERS_MAX } from '../../cluster/wire/resource-limits.ts'
import { sliceAt } from '../../crdt/sliced-counter.ts'
import type { Limit } from '../../src/core/limiter/limit.ts'
import { attackedCluster, deliver } from '../support/core/attacked-cluster.ts'
import { n1, n2 } from '../support/core/nodes.ts'
import { postCheck } from '../support/http/http-servers.ts'
import { startTestNode } from '../support/in-process/test-node.ts'
import { PatientClock } from '../support/patient-clock.ts'
import { metricOf } from '../support/telemetry/metric-values.ts'

// New keys without end take no more memory than was set aside, and do not free who is being
// refused.

const KEYS_MAX = 1_000
const FLOOD = 20 * KEYS_MAX
/** Growth of the buffers of this thread: those of the tables, and those of finished requests. */
const GROWTH_BYTES_MAX = 32 * 1024 ** 2

describe('a flood of new keys', () => {
  it('over HTTP stays within the ceiling, and refuses whom it refused before', async () => {
    const rules = [{ name: 'slow', limits: [{ rate: { count: 5, periodMs: 600_000 }, burst: 5 }] }]
    const node = await startTestNode({ clock: new PatientClock(), rules, keysMax: KEYS_MAX })
    const checks = (from: number) =>
      Array.from({ length: KEYS_MAX }, (_, index) => ({ rule: 'slow', key: `k${from + index}` }))
    const watched = { rule: 'slow', key: 'watched' }
    for (let taken = 0; taken < 5; taken++) await node.check(watched)
    expect(await node.check(watched)).toMatchObject({ allowed: false, reason: 'over_limit' })
    const before = process.memoryUsage().arrayBuffers
    for (let from = 0; from < FLOOD; from += KEYS_MAX) {
      const reply = await postCheck(node.app, { checks: checks(from) })
      expect(reply.statusCode).toBe(200)
      expect(await node.check(watched)).toMatchObject({ allowed: false })
    }
    const { body } = await node.app.inject('/metrics')
    expect(metricOf(body, 'rate_limiter_keys')).toBeLessThanOrEqual(KEYS_MAX)
    expect(metricOf(body, 'rate_limiter_keys_evicted_total')).toBeGreaterThan(0)
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(GROWTH_BYTES_MAX)
    await node.close()
  })

  it('in gossip stays within the ceiling, and refuses whom it refused before', () => {
    const { made, victim } = attackedCluster({ keysMax: KEYS_MAX })
    const key = made.keyOwnedBy(n1)
    while (made.check(n1, { rule: 'demo', key, cost: 1 }).allowed);
    const table = victim.limiter.rule('demo')?.store.table
    const before = process.memoryUsage().arrayBuffers
    for (let from = 0; from < FLOOD;) {
      const { message, keys } = told(from)
      deliver(victim, n2, message, made.nowMs)
      from += keys
      expect(table?.keyCount).toBeLessThanOrEqual(KEYS_MAX)
    }
    expect(victim.check({ rule: 'demo', key, cost: 1 }, made.nowMs)).toMatchObject({
      allowed: false,
    })
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(GROWTH_BYTES_MAX)

    /** As many keys as a frame holds, each with one token. */
    function told(from: number): { message: Message; keys: number } {
      const limit = victim.limiter.rule('demo')?.store.limits[0] as Limit
      const { incarnation } = made.node(n2).replica.membership.self
      const keys = Math.floor(COUNT_NUMBERS_MAX / 6)
      const entries = Array.from({ length: keys }, (_, index) => [from + index, 7, 0, 0, 1, 1])
      const base = [sliceAt(limit, made.nowMs)]
      const block = { rule: 'demo', sliceMs: [limit.sliceMs], base, entries: entries.flat() }
      const counts = { actors: [{ node: n2, incarnation }], blocks: [block] }
      const head = { type: 'gossip', incarnation, sequence: from, sentMs: made.nowMs } as const
      return { message: { ...head, view: 0, members: [], counts }, keys }
    }
  })
})
