import { expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { n1, n2 } from '../../support/core/nodes.ts'
import { settledCluster } from '../../support/core/virtual-cluster.ts'

const BURST = 1_000
const DAY_MS = 86_400_000
const RULE = {
  name: 'demo',
  limits: [{ rate: { count: BURST, periodMs: 30 * DAY_MS }, burst: BURST }],
}
const [BLOCK_MS, RUN_MS, CHECK_EVERY_MS, DEADLINE_MS] = [2_000, 20_000, 47, 500]
const KEYS = Array.from({ length: 13 }, (_, number) => `key-${number}`)

test.for([3, 10].flatMap((nodes) => [1, 3, 50, 2_000].map((awakeMs) => ({ nodes, awakeMs }))))(
  'one of $nodes nodes runs only for $awakeMs ms between blocks of 2 s: the others answer in time, and each check counts once',
  ({ nodes, awakeMs }) => {
    const cluster = settledCluster({ nodes, rules: [RULE] })
    cluster.advance(6_000)
    const admitted = new Map<string, number>()
    const waiting = new Set<{ key: string; askedMs: number; answer: () => Answer | undefined }>()
    const waitsMs: number[] = []
    let checks = 0
    for (let ms = 0; ms < RUN_MS + 5_000; ms++) {
      const phaseMs = ms % (awakeMs + BLOCK_MS)
      if (phaseMs === 0 || ms === RUN_MS) cluster.resume(n1).catchUp()
      const isBlocked = phaseMs >= awakeMs && ms < RUN_MS
      const blocks = isBlocked && phaseMs === awakeMs
      for (const [index, id] of cluster.ids.entries()) {
        const isDue = (ms + 7 * index) % CHECK_EVERY_MS === 0
        // The request whose handler blocks has just begun a check.
        if (ms >= RUN_MS || !(id === n1 && isBlocked ? blocks : isDue)) continue
        const key = KEYS[checks++ % KEYS.length] as string
        const askedMs = id === n1 ? Number.POSITIVE_INFINITY : ms
        const request = id === n1 ? { key, timeoutMs: DEADLINE_MS } : { key }
        waiting.add({ key, askedMs, answer: cluster.ask(id, request) })
      }
      if (blocks) cluster.stop(n1)
      cluster.advance(1)
      for (const check of waiting) {
        const answer = check.answer()
        if (answer === undefined) continue
        waiting.delete(check)
        waitsMs.push(ms - check.askedMs)
        if (answer.allowed) admitted.set(check.key, (admitted.get(check.key) ?? 0) + 1)
      }
    }
    const used = KEYS.map((key) => BURST - cluster.check(n2, { key, cost: 0 }).remaining)
    expect(admitted.values().reduce((sum, count) => sum + count)).toBe(checks)
    expect(Math.max(...waitsMs)).toBeLessThan(DEADLINE_MS)
    expect(used).toEqual(KEYS.map((key) => admitted.get(key)))
  },
)
