import { expect, test } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import type { EventList } from '../../../src/insight/cluster-timeline.ts'
import type { DoctorResult } from '../../../src/runtime/status/doctor-result.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import { clusterOf } from '../../support/processes/real-cluster.ts'
import { within } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

const cluster = temporaryCluster(3, undefined, ['--forget-after-ms', '60000'])

async function weir(node: string, ...words: string[]): Promise<string> {
  const terminal = new RecordedTerminal()
  await run([...words, '--admin', cluster.named(node).admin, '-o', 'json'], terminal)
  return terminal.printed.join('\n')
}

async function membersCheck(node: string): Promise<DoctorResult | undefined> {
  const results = JSON.parse(await weir(node, 'doctor')) as DoctorResult[]
  return results.find(({ check }) => check === 'members')
}

test('a killed node is missing until somebody forgets it, on all nodes', async () => {
  cluster.named('n3').process.kill('SIGKILL')
  const isDropped = async () => {
    const views = await Promise.all(['n1', 'n2'].map((name) => clusterOf(cluster.named(name))))
    return views.every(({ members }) => members.length === 2)
  }
  await within(100_000, isDropped)
  const missing = { result: 'fail', detail: expect.stringMatching(/^n3 has been missing since 20/) }
  expect(await membersCheck('n1')).toMatchObject(missing)
  expect(await membersCheck('n2')).toMatchObject(missing)

  expect(await weir('n2', 'cluster', 'forget', 'n3')).toContain('"n3"')
  expect(await membersCheck('n1')).toMatchObject({ result: 'pass' })
  expect(await membersCheck('n2')).toMatchObject({ result: 'pass' })

  const { events } = JSON.parse(await weir('n1', 'events')) as EventList
  const aboutIt = events.map(({ text }) => text).filter((text) => text.startsWith('n3 has'))
  expect(aboutIt).toEqual(['n3 has failed', 'n3 has failed for good: an operator has removed it'])
})
