import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { sendJson } from '../../support/http/json-requests.ts'
import { changeLimit, limitsOf } from '../../support/limits/limit-changes.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import type { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode, endNodes, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { releasedCommand, releaseMissing } from '../upgrade/released-build.ts'

// Limits that are set at run time, while real nodes fail.

let cluster: RealCluster
beforeEach(async () => {
  cluster = await emptyCluster()
})

function launch(name: string, seeds: readonly string[] = [], flags: readonly string[] = []) {
  return cluster.launch(name, seeds, [...cluster.dataFlags(name), ...flags])
}

function limitOf(key: string, perMinute: number): object {
  return { rule: 'slow', key, limits: [{ rate: `${perMinute}/m` }] }
}

async function historyOf({ admin }: RealNode, id: string): Promise<readonly string[]> {
  const response = await fetch(`${admin}/api/v1/rate-limits/${id}/history`)
  const { changes } = (await response.json()) as {
    readonly changes: readonly { readonly outcome: string; readonly reason: string }[]
  }
  return changes.map(({ outcome, reason }) => `${reason}: ${outcome}`)
}

test('a change survives the node that has confirmed it', async () => {
  const n1 = await launch('n1')
  const others = [await launch('n2', n1.peer), await launch('n3', n1.peer)]
  await cluster.settled(3)
  for (let limit = 101; limit <= 110; limit++)
    await changeLimit(n1, 'POST', '', limitOf('acme', limit))
  await endNode(n1, 'SIGKILL')
  await within(PATIENCE_MS, async () =>
    (await limitsOf(others, 'acme')).every((limit) => limit === 110),
  )
})

test('two clusters that merge agree, and the history explains what was lost', async () => {
  const [n1, alone] = [await launch('n1'), await launch('n3')]
  const n2 = await launch('n2', n1.peer)
  const { id } = await changeLimit(alone, 'POST', '', { ...limitOf('acme', 11), reason: 'alone' })
  await changeLimit(alone, 'POST', '', limitOf('only-there', 13))
  await changeLimit(n1, 'POST', '', { ...limitOf('acme', 12), reason: 'later' })
  await sendJson(`${alone.admin}/api/v1/cluster/join`, { address: n1.peer[0] })
  const nodes = [n1, n2, alone]
  await within(60_000, async () => {
    const limits = [await limitsOf(nodes, 'acme'), await limitsOf(nodes, 'only-there')]
    return limits.join(' ') === '12,12,12 13,13,13'
  })
  for (const node of nodes) {
    await within(30_000, async () => (await historyOf(node, id)).length === 2)
    expect(await historyOf(node, id)).toEqual(['later: applied', 'alone: lost'])
  }
}, 300_000)

test('without the texts of keys, limits are the same on all nodes and after restarts', async () => {
  const hashing = ['--limit-keys', 'hash']
  const n1 = await launch('n1', [], hashing)
  const n2 = await launch('n2', n1.peer, hashing)
  const plain = await launch('n3', n1.peer)
  await cluster.settled(3)
  await changeLimit(n1, 'POST', '?wait=all', limitOf('acme', 500))
  expect(await limitsOf([n1, n2, plain], 'acme')).toEqual([500, 500, 500])
  const files = ['n1', 'n2', 'n3'].map((name) => join(cluster.folder, name, 'limits.log'))
  for (const file of files) expect(readFileSync(file, 'latin1')).not.toContain('acme')
  await changeLimit(plain, 'POST', '?wait=all', limitOf('globex', 600))
  await within(PATIENCE_MS, async () => n1.log.some((line) => line.includes('key_texts_stored')))

  await endNodes([n1, n2, plain], 'SIGTERM')
  const again = await launch('n1', [], hashing)
  expect(await limitsOf([again], 'acme')).toEqual([500])
  await endNode(again, 'SIGTERM')

  const secretFile = join(cluster.folder, 'new.key')
  await writePreSharedKey(secretFile)
  const rotated = await launch('n1', [], [...hashing, '--secret-file', secretFile])
  expect(await limitsOf([rotated], 'globex')).toEqual([600])
  expect(await limitsOf([rotated], 'acme')).toEqual([60])
  expect(rotated.log.filter((line) => line.includes('limits_lost'))).toHaveLength(1)
}, 600_000)

test('nodes of the previous release get a change, and make one for all nodes', async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const n1 = await launch('n1')
  const n2 = await launch('n2', n1.peer)
  const old = await cluster.launch('old', n1.peer, [], releasedCommand())
  await cluster.settled(3)
  for (const [author, limit] of [
    [n1, 500],
    [old, 600],
  ] as const) {
    const answer = await changeLimit(author, 'POST', '?wait=all', limitOf('acme', limit))
    expect(answer.missing).toEqual([])
    expect(await limitsOf([n1, n2, old], 'acme')).toEqual([limit, limit, limit])
  }
  expect(old.log.filter((line) => /frame_malformed|distrusted/.test(line))).toEqual([])
}, 600_000)
