import { expect, onTestFinished, test, vi } from 'vitest'
import { Forwarder } from '../../cluster/routing/forwarder.ts'
import type { Decided, WeirNode } from '../../src/index.ts'
import { sampled } from '../support/quick-sample.ts'
import { closeNodes, startNodes } from './regions/regional-nodes.ts'

type Call = (node: WeirNode, check: { rule: string; key: string }) => unknown

const CALLS: Readonly<Record<string, Call>> = {
  check: (node, check) => node.check(check),
  refund: (node, check) => node.refund(check),
  reserve: (node, check) => node.reserve(check),
  checkAll: async (node, check) => (await node.checkAll([check]))[0],
}

test.each(sampled(Object.entries(CALLS)))(
  'a loop that awaits %s lets its node hear the owner again',
  async (_, call) => {
    const nodes = await startNodes([{ name: 'api', limits: [{ rate: '1000/d' }] }], [{}, {}])
    onTestFinished(() => void closeNodes(nodes))
    const node = nodes[0]?.node.client as WeirNode
    const check = async (key: string) => (await call(node, { rule: 'api', key })) as Decided
    let key = 0
    while ((await check(`${key}`)).owner !== 'n2') key += 1

    // The circuit breaker is open until the event loop reads the owner's reply.
    const breaker = vi.spyOn(Forwarder.prototype, 'allowRequest').mockReturnValue(false)
    setImmediate(() => breaker.mockRestore())
    const deciders: string[] = []
    while (deciders.length < 5) deciders.push((await check(`${key}`)).decidedBy)
    expect(deciders).toEqual(['replica', 'owner', 'owner', 'owner', 'owner'])
  },
)
