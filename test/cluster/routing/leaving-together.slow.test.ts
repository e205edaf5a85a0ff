import { expect, test } from 'vitest'
import { Simulation } from '../../../sim/engine/simulation.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

const BURST = 5
const LOGIN: Rule = {
  name: 'login',
  limits: [{ rate: { count: BURST, periodMs: 3_600_000 }, burst: BURST }],
}
const KEYS = Array.from({ length: 120 }, (_, number) => `key-${number}`)

// In these runs, some checks reach a new owner before it has heard of all nodes that leave.
test.each([1, 2, 3, 4, 5, 6])('an exact rule holds while 6 of 24 nodes leave, seed %d', (seed) => {
  const world = new Simulation({ seed, nodes: 24, rules: [LOGIN] })
  world.runUntil(8_000)
  for (const node of world.nodeIds.slice(0, 6)) world.leave(node, 0)
  for (let turn = 0; turn < 6; turn++) {
    world.runFor(0.7)
    for (const key of KEYS) {
      for (const node of world.nodeIds.slice(6, 12))
        world.sendRequest(node, { rule: LOGIN.name, key, cost: 1, timeoutMs: 500 })
    }
  }
  world.runFor(1_000)
  const admitted = world.answers.filter(({ answer }) => answer.type === 'answer' && answer.allowed)
  const countOf = (key: string) => admitted.filter(({ request }) => request.key === key).length
  expect(
    admitted.filter(({ answer }) => 'consistency' in answer && answer.consistency !== 'exact'),
  ).toEqual([])
  expect(KEYS.filter((key) => countOf(key) !== BURST)).toEqual([])
})
