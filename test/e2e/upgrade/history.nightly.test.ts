import { expect, test } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import type { EventList } from '../../../src/insight/cluster-timeline.ts'
import type { UsageList } from '../../../src/insight/keys/usage/cluster-usage.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import { endNode, type RealNode } from '../../support/real-node.ts'
import { emptyCluster } from '../../support/test-clusters.ts'
import { PREVIOUS_RELEASE, releasedCommand, releaseMissing } from './released-build.ts'

test('events and usage survive an upgrade, a rollback and another upgrade', async ({ skip }) => {
  const missing = releaseMissing(PREVIOUS_RELEASE)
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster()
  const old = await cluster.launch('n1', [], [], releasedCommand())
  const start = async (program?: string): Promise<RealNode> => {
    const node = await cluster.launch('n2', old.peer, cluster.dataFlags('n2'), program)
    await cluster.settled(2)
    return node
  }
  for (const program of [releasedCommand(), undefined, releasedCommand()]) {
    const node = await start(program)
    expect((await fetch(`${node.url}/v1/gate?rule=slow&key=acme&cost=7`)).ok).toBe(true)
    expect(await endNode(node, 'SIGTERM')).toBe(0)
  }

  const { admin } = await start()
  const weir = async (...words: readonly string[]): Promise<unknown> => {
    const terminal = new RecordedTerminal()
    await run([...words, '--admin', admin, '--json'], terminal)
    expect(terminal.errors).toEqual([])
    return JSON.parse(terminal.printed.join())
  }
  const usage = (await weir('usage', '--rule', 'slow', '--key', 'acme')) as UsageList
  // Only this release stores usage.
  expect(usage).toMatchObject({ used: 7, missing: ['n1'] })
  const list = (await weir('events')) as EventList
  const ofNode = list.events.map(({ text }) => text).filter((text) => /^n2 (is|has)/.test(text))
  expect(ofNode).toEqual(['n2 is running', 'n2 has stopped', 'n2 is running'])
  expect(list.missing).toEqual(['n1'])
}, 600_000)
