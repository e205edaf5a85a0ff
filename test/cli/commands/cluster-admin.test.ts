import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { until } from '../../support/network/libp2p-transports.ts'
import { PatientClock } from '../../support/patient-clock.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

// Two separate clusters, each of one real node.

const RULES = [{ name: 'demo', limits: [{ rate: '100/s' }] }]
const clock = new PatientClock()
let nodes: readonly TestNode[]
let admins: readonly string[]

beforeAll(async () => {
  nodes = await Promise.all(
    ['east', 'west'].map((name) => startTestNode({ clock, name, rules: RULES, cluster: {} })),
  )
  admins = await Promise.all(nodes.map((node) => node.listenAdmin('127.0.0.1:0')))
})
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.close()))
})

async function weir(...args: string[]) {
  const terminal = new RecordedTerminal()
  const exit = await run(['cluster', ...args, '--admin', admins[0] ?? ''], terminal)
  return { exit, printed: terminal.printed, errors: terminal.errors.join('\n') }
}

function areMerged(): boolean {
  const views = nodes.map((node) => node.cluster())
  const [view] = views
  return (
    views.every(({ members }) => members.length === 2) && views.every((v) => v.view === view?.view)
  )
}

describe('weir cluster join', () => {
  it('merges two separate clusters', async () => {
    expect(areMerged()).toBe(false)
    const [, west] = nodes
    const address = west?.peerAddresses[0] ?? ''
    const { exit, printed } = await weir('join', address)
    expect(exit).toBe('ok')
    expect(printed).toEqual([expect.stringContaining(`looks for members at ${address}`)])
    await until('the clusters are merged', areMerged)
  })

  it('says what is wrong with an address', async () => {
    const { exit, errors } = await weir('join', 'somewhere')
    expect(exit).toBe('rejected')
    expect(errors).toMatch(/answered 400: Bad Request: seed "somewhere": it has no port/)
  })
})

describe('weir cluster forget', () => {
  it('rejects a linked member, because it is alive', async () => {
    await until('the clusters are merged', areMerged)
    const { exit, errors } = await weir('forget', 'west')
    expect(exit).toBe('rejected')
    expect(errors).toMatch(/answered 409: Conflict: "west" is alive.*a link to it is open/)
  })

  it('prints the response of the node with -o json', async () => {
    const { exit, errors } = await weir('forget', 'north', '-o', 'json')
    expect(exit).toBe('rejected')
    expect(errors).toContain('no member is called "north" (known: west)')
    const address = `127.0.0.1:${(await freePorts(1))[0]}`
    expect(await weir('join', address, '-o', 'json')).toMatchObject({
      exit: 'ok',
      printed: [JSON.stringify({ address })],
    })
  })
})
