import { afterAll, beforeAll, describe, expect, it, test } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import { runDoctorChecks } from '../../../src/insight/health/doctor-checks.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { bookOf } from '../../support/in-process/book-of.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { until } from '../../support/network/libp2p-transports.ts'
import { PatientClock } from '../../support/patient-clock.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

const clock = new PatientClock()

describe('weir doctor', () => {
  const rulesOf = (rate: string) => [{ name: 'demo', limits: [{ rate }] }]
  let first: TestNode
  let second: TestNode
  let admin: string

  beforeAll(async () => {
    first = await startTestNode({ clock, name: 'n1', rules: rulesOf('100/s'), cluster: {} })
    const cluster = { seeds: first.peerAddresses }
    second = await startTestNode({ clock, name: 'n2', rules: rulesOf('100/s'), cluster })
    admin = await first.listenAdmin('127.0.0.1:0')
  })
  afterAll(async () => {
    await Promise.all([first.close(), second.close()])
  })

  async function doctor(...args: string[]) {
    const terminal = new RecordedTerminal()
    const exit = await run(['doctor', '--admin', admin, ...args], terminal)
    return { exit, printed: terminal.printed }
  }

  /** The checks that do not depend on the load of the machine. */
  const stableChecks = () =>
    runDoctorChecks(first.status()).filter(
      ({ check }) => !['event-loop', 'heard', 'clocks'].includes(check),
    )

  it('finds no problem in a new cluster of two nodes', async () => {
    const other = () => first.status().members.find(({ self }) => !self)
    await until('they know each other', () => typeof other()?.view === 'number')
    await until('all checks pass', () => stableChecks().every(({ result }) => result === 'pass'))
    expect(other()).toMatchObject({ name: 'n2', view: first.cluster().view, linked: true })
    expect(Math.abs(other()?.clockOffsetMs ?? 9_999)).toBeLessThan(5_000)
    const { printed } = await doctor()
    expect(printed.filter((line) => line.startsWith('PASS')).length).toBeGreaterThan(8)
    expect(printed.join('\n')).toMatch(
      new RegExp(`PASS +rules +all nodes enforce version ${bookOf(second).version}`),
    )
  })

  it('ends well on both nodes, with the advice about seeds', async () => {
    for (const address of [admin, await second.listenAdmin('127.0.0.1:0')]) {
      await expect
        .poll(() => doctor('--admin', address))
        .toEqual({
          exit: 'ok',
          printed: expect.arrayContaining([expect.stringContaining('--seeds'), 'all is well']),
        })
    }
  })

  it('reports different rules as soon as a node loads them', async () => {
    await second.reload(rulesOf('200/s'))
    const rules = () => runDoctorChecks(first.status()).find(({ check }) => check === 'rules')
    await until('the other node knows', () => rules()?.result === 'fail')
    const { exit, printed } = await doctor('-o', 'json')
    expect(exit).toBe('unwell')
    const results = JSON.parse(printed[0] ?? '') as { check: string; detail: string }[]
    expect(results.find(({ check }) => check === 'rules')?.detail).toBe(
      `this node has rules ${bookOf(first).version}, others differ: n2 ${bookOf(second).version}`,
    )
  })

  it('reports invalid rules until a reload succeeds', async () => {
    await expect(first.reload([{ name: 'demo', limits: [{ rate: 'fast' }] }])).rejects.toThrow()
    expect((await doctor()).printed.join('\n')).toMatch(/FAIL +reload +.*"fast"/)
    await first.reload(rulesOf('200/s'))
    expect((await doctor()).printed.join('\n')).toMatch(/PASS +reload/)
  })

  it('accepts the address as weir serve does, without http://', async () => {
    const terminal = new RecordedTerminal()
    await run(['doctor', '--admin', admin.replace('http://', '')], terminal)
    expect(terminal.printed.join('\n')).toMatch(/PASS +reachable/)
  })

  it('returns the exit code unreachable if no node answers', async () => {
    const terminal = new RecordedTerminal()
    const [port] = await freePorts(1)
    const args = ['doctor', '--admin', `http://127.0.0.1:${port}`, '-o', 'json']
    expect(await run(args, terminal)).toBe('unreachable')
    expect(JSON.parse(terminal.printed[0] ?? '')).toMatchObject([
      { check: 'reachable', result: 'fail', mend: expect.stringContaining('--admin') },
    ])
  })
})

test('weir doctor --ready only asks whether the node accepts requests', async () => {
  const [port] = await freePorts(1)
  // It knows no other node, which fails without --ready.
  const node = await startTestNode({
    clock,
    rules: [{ name: 'demo', limits: [{ rate: '100/s' }] }],
    cluster: { seeds: [`127.0.0.1:${port}`], waitForSeeds: false },
  })
  try {
    const admin = await node.listenAdmin('127.0.0.1:0')
    const doctor = async (...args: string[]) => {
      const terminal = new RecordedTerminal()
      const exit = await run(['doctor', '--admin', admin, ...args], terminal)
      return [exit, terminal.printed.join('\n')]
    }
    await until('it is ready', () => node.readiness().ready)
    expect(await doctor()).toEqual(['unwell', expect.stringMatching(/FAIL +members/)])
    expect(await doctor('--ready')).toEqual(['ok', expect.stringMatching(/PASS +ready/)])
    node.drain()
    expect(await doctor('--ready')).toEqual(['unwell', expect.stringMatching(/FAIL +ready .*503/)])
  } finally {
    await node.close()
  }
})
