import { statSync, truncateSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { changeLimit, limitsOf } from '../../support/limits/limit-changes.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { endNode, endNodes, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'

// Limits that are set at run time, on three real nodes.

const LINES = 30_000

test('a change on one node applies on all, also after all have restarted', async () => {
  const cluster = await emptyCluster()
  const names = ['n1', 'n2', 'n3']
  const nodes = await cluster.launchWithData(names)
  const [n1, n2, n3] = nodes as [RealNode, RealNode, RealNode]
  const ofAcme = { rule: 'slow', key: 'acme', limits: [{ rate: '500/m' }] }
  const { id, missing } = await changeLimit(n1, 'POST', '?wait=all', ofAcme)
  expect(missing).toEqual([])
  expect(await limitsOf(nodes, 'acme')).toEqual([500, 500, 500])
  await changeLimit(n2, 'POST', '?wait=all', { rule: 'slow', limits: [{ rate: '70/m' }] })
  await within(PATIENCE_MS, async () =>
    (await limitsOf(nodes, 'other')).every((limit) => limit === 70),
  )

  await endNodes(nodes, 'SIGKILL')
  const again = await cluster.launchWithData(names)
  expect(await limitsOf(again, 'acme')).toEqual([500, 500, 500])
  expect(await limitsOf(again, 'other')).toEqual([70, 70, 70])
  await changeLimit(again[2] ?? n3, 'DELETE', `/${id}?wait=all`)
  expect(await limitsOf(again, 'acme')).toEqual([70, 70, 70])

  const added = await cluster.launch('n4', again[0]?.peer)
  await cluster.settled(4)
  const response = await fetch(`${added.admin}/api/v1/rate-limits/history?limit=1`)
  const { changes } = (await response.json()) as { readonly changes: readonly object[] }
  expect(changes).toMatchObject([{ id, rule: 'slow', key: 'acme', removed: true }])
  await changeLimit(added, 'POST', `/${id}/undo?wait=all`)
  expect(await limitsOf(again, 'acme')).toEqual([500, 500, 500])
})

if (runsAllCases()) {
  test('a node whose log is cut in half, or empty, says so and gets the limits from the others', async () => {
    const cluster = await emptyCluster()
    const [n1, n2] = (await cluster.launchWithData(['n1', 'n2'])) as [RealNode, RealNode]
    const keys = ['a', 'b', 'c', 'd', 'e']
    for (const key of keys) {
      await changeLimit(n1, 'POST', '?wait=all', { rule: 'slow', key, limits: [{ rate: '9/m' }] })
    }
    let node = n1
    const file = join(cluster.folder, 'n1', 'limits.log')
    for (const part of [0.5, 0]) {
      await endNode(node, 'SIGTERM')
      truncateSync(file, Math.floor(statSync(file).size * part))
      node = await cluster.launch('n1', n2.peer, cluster.dataFlags('n1'))
      expect(node.log.join('\n')).toContain('"event":"limits_cut"')
      await cluster.settled(2)
      for (const key of keys) expect(await limitsOf([node], key)).toEqual([9])
    }
  })
}

/** Sends the lines, and ends the node when a third of them is acknowledged. Returns how many are. */
async function importUntilKilled(node: RealNode, lines: readonly string[]): Promise<number> {
  let acknowledged = 0
  const upload = request(`${node.admin}/api/v1/rate-limits/import`, { method: 'POST' })
  upload.on('error', () => undefined)
  upload.on('response', (response) => {
    response.setEncoding('utf8').on('error', () => undefined)
    response.on('data', (text: string) => {
      const [, count] = /.*"lines":(\d+)/s.exec(text) ?? []
      acknowledged = Math.max(acknowledged, Number(count))
    })
  })
  for (let at = 0; at < lines.length && acknowledged < lines.length / 3; at += 500) {
    upload.write(`${lines.slice(at, at + 500).join('\n')}\n`)
    await delay(10)
  }
  await within(PATIENCE_MS, async () => acknowledged >= lines.length / 3)
  await endNode(node, 'SIGKILL')
  return acknowledged
}

async function exportedKeys({ admin }: RealNode): Promise<readonly string[]> {
  const text = await (await fetch(`${admin}/api/v1/rate-limits/export`)).text()
  const lines = text.split('\n').filter((line) => line !== '')
  return lines.map((line) => (JSON.parse(line) as { readonly key: string }).key)
}

if (runsAllCases()) {
  test('every acknowledged line of an import survives the node, exactly once', async () => {
    const cluster = await emptyCluster()
    const [n1, n2] = (await cluster.launchWithData(['n1', 'n2', 'n3'])) as [RealNode, RealNode]
    const lines = Array.from({ length: LINES }, (_, index) => {
      return JSON.stringify({
        rule: 'slow',
        key: `k${index}`,
        limits: [{ rate: `${index + 1}/m` }],
      })
    })
    const acknowledged = await importUntilKilled(n1, lines)
    expect(acknowledged).toBeGreaterThanOrEqual(LINES / 3)
    const keys = await exportedKeys(n2)
    const known = new Set(keys)
    expect(keys).toHaveLength(known.size)
    expect(lines.slice(0, acknowledged).filter((_, index) => !known.has(`k${index}`))).toEqual([])

    const body = lines.join('\n')
    const response = await fetch(`${n2.admin}/api/v1/rate-limits/import`, { method: 'POST', body })
    expect(await response.text()).toMatch('"done":true')
    expect((await exportedKeys(n2)).length).toBe(LINES)
  })
}
