import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { admittedBy } from '../../support/processes/node-requests.ts'
import { endNodes, type RealNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'

// Real processes, all of which end at once, and what their clients may then take. The rule `slow`
// gives 60 tokens, and one more each second.

const BURST = 60
const PER_SECOND = 1
const KEY = 'ada'

const ask = (nodes: readonly RealNode[], times: number) => admittedBy(nodes, 'slow', KEY, times)

function secondsSince(sinceMs: number): number {
  return (Date.now() - sinceMs) / 1_000
}

describe('what a slow limit has given is still given', () => {
  test('when the only node stops in order and starts again', async () => {
    const cluster = await emptyCluster()
    const sinceMs = Date.now()
    const before = await cluster.launchWithData(['n1'])
    expect(await ask(before, 50)).toBe(50)
    await endNodes(before, 'SIGTERM')
    expect(before[0]?.process.exitCode).toBe(0)
    const after = await cluster.launchWithData(['n1'])
    expect(after[0]?.log.some((line) => line.includes('snapshot_loaded'))).toBe(true)
    const allowed = 50 + (await ask(after, 100))
    expect(allowed).toBeLessThanOrEqual(BURST + PER_SECOND * secondsSince(sinceMs) + 1)
    // Not stricter either than a bucket that was full of debt at the beginning of everything.
    expect(allowed).toBeGreaterThan(50)
  })

  if (runsAllCases()) {
    test('but for what came after the last snapshot, when all nodes are killed at once', async () => {
      const cluster = await emptyCluster()
      const sinceMs = Date.now()
      const before = await cluster.launchWithData(['n1', 'n2', 'n3'], PATIENT_FORWARDS)
      expect(await ask(before, 50)).toBe(50)
      await cluster.nextSnapshots()
      const unseen = await ask(before, 6)
      expect(unseen).toBe(6)
      await endNodes(before, 'SIGKILL')
      const after = await cluster.launchWithData(['n1', 'n2', 'n3'], PATIENT_FORWARDS)
      const allowed = 50 + unseen + (await ask(after, 100))
      expect(allowed).toBeLessThanOrEqual(BURST + PER_SECOND * secondsSince(sinceMs) + unseen + 1)
    })
  }

  test('but not by the snapshot of a cluster with another secret', async () => {
    const cluster = await emptyCluster()
    const before = await cluster.launchWithData(['n1'])
    expect(await ask(before, 50)).toBe(50)
    await endNodes(before, 'SIGTERM')
    const secretFile = join(cluster.folder, 'other.key')
    await writePreSharedKey(secretFile)
    const after = await cluster.launchWithData(['n1'], ['--secret-file', secretFile])
    const line = after[0]?.log.find((one) => one.includes('snapshot_refused')) ?? '{}'
    expect(JSON.parse(line)).toMatchObject({ level: 'warn', reason: 'foreign' })
    expect(await ask(after, BURST)).toBe(BURST)
  })
})
