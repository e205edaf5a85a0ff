import { expect, test } from 'vitest'
import type { NodeId } from '../../../crdt/node-id.ts'
import { READY_MS } from '../../../sim/engine/experiment.ts'
import type { ClientAction } from '../../../sim/engine/observer.ts'
import { Simulation } from '../../../sim/engine/simulation.ts'
import type { Answer, CheckRequest, CounterAdjustment } from '../../../src/core/limiter/check.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { CounterEvaluator } from '../../support/core/counter-evaluator.ts'

/** Clients of each node of a simulated cluster, with the deny actions of the rules. */
function startCluster(rule: object) {
  const book = parseRulesValue([{ name: 'a', ...rule }])
  const world = new Simulation({ seed: 24, nodes: 3, rules: book.coreRules })
  const waiting = new Map<number, (answer: Answer) => void>()
  const deliver = () => {
    for (const { id, answer } of world.answers.splice(0)) {
      waiting.get(id)?.(answer as Answer)
      waiting.delete(id)
    }
  }
  const send = (node: NodeId, request: CheckRequest, action: ClientAction = {}) => {
    const id = world.sendRequest(node, request, action) as number
    return new Promise<Answer>((resolve) => waiting.set(id, resolve))
  }
  const clients = world.nodeIds.map((node) => {
    const backend = {
      check: (request: CheckRequest) => send(node, request),
      adjust: (action: CounterAdjustment, request: CheckRequest) => send(node, request, { action }),
    }
    return new CounterEvaluator(backend, book.consequences)
  })
  /** Lets virtual time pass until the answer arrives. */
  const check = async (client: CounterEvaluator, key: string, cost: number): Promise<Answer> => {
    let result: Answer | undefined
    void Promise.resolve(client.check({ rule: 'a', key, cost })).then((answer) => {
      result = answer as Answer
    })
    while (result === undefined) {
      deliver()
      await new Promise((resolve) => setImmediate(resolve))
      if (result === undefined) world.runFor(1)
    }
    return result
  }
  world.runUntil(READY_MS)
  return { world, clients, check }
}

test.each([
  [{ limits: [{ rate: '5/m' }] }, 12_000],
  [{ limits: [{ rate: '5/m' }], drain_on_deny: true }, 48_000],
  [{ limits: [{ rate: '5/m' }], block: '30s' }, 30_000],
  [{ limits: [{ rate: '5/m' }], drain_on_deny: true, block: '30s' }, 48_000],
  [{ limits: [{ rate: '5/m' }], drain_on_deny: true, block: '10m' }, 600_000],
])('at every node, a retry succeeds after the returned time: %j', async (rule, waitMs) => {
  const { world, clients, check } = startCluster(rule)
  for (const [index, client] of clients.entries()) {
    const key = `key-${index}`
    await check(client, key, 2)
    for (const expectedMs of [waitMs, waitMs - 1_000]) {
      const refusal = await check(client, key, 4)
      expect(refusal.allowed).toBe(false)
      expect(Math.abs(refusal.retryAfterMs - expectedMs)).toBeLessThan(50)
      world.runFor(expectedMs === waitMs ? 1_000 : refusal.retryAfterMs)
    }
    expect(await check(client, key, 4)).toMatchObject({ allowed: true })
  }
})
