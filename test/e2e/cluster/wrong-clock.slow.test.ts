import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { outputOf } from '../../cli/command-output.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { eventsOf } from '../../support/processes/key-change.ts'
import { clusterOf } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

const RULES = 'version: 1\nrules: [{ name: login, limits: [{ rate: 5/d }] }]\n'
const WRONG_CLOCK = new URL('../../support/processes/wrong-clock.mjs', import.meta.url)
const YEAR_MS = 365 * 86_400_000

const isReady = async ({ url }: RealNode) => (await fetch(`${url}/readyz`)).ok
const check = ({ url }: RealNode, key: string, cost = 1) =>
  fetchJson<Answer>(`${url}/v1/check`, { rule: 'login', key, cost })

test('a node whose clock is a year ahead is not ready, and joins when the clock is corrected', async () => {
  const cluster = await clusterOfTest(2, RULES)
  const first = cluster.named('n1')
  const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
  // On a busy machine, a node may get only its share of the limit for a moment.
  for (const key of keys)
    await within(PATIENCE_MS, async () => (await check(first, key)).reason === 'over_limit')
  const offsetFile = join(cluster.folder, 'offset')
  const setOffset = (offsetMs: number) => {
    writeFileSync(`${offsetFile}.new`, `${offsetMs}`)
    renameSync(`${offsetFile}.new`, offsetFile)
  }
  setOffset(YEAR_MS)
  const prefix = ['env', `CLOCK_OFFSET_FILE=${offsetFile}`, `NODE_OPTIONS=--import=${WRONG_CLOCK}`]
  const third = await cluster.launch('n3', first.peer, [], undefined, prefix)
  const { id } = await clusterOf(third)

  await within(PATIENCE_MS, async () => eventsOf(third, 'node_refused').length > 0)
  expect([await isReady(first), await isReady(third)]).toEqual([true, false])
  expect((await fetch(`${third.url}/livez`)).ok).toBe(true)
  for (const key of keys) expect((await check(third, key)).consistency).not.toBe('exact')
  for (const node of [first, third]) {
    expect(eventsOf(node, 'peer_refused')[0]).toContain('their clocks differ')
    const doctor = (await outputOf('doctor', '--admin', node.admin)).join('\n')
    expect(doctor).toMatch(/FAIL +clocks +.*their\s+clocks\s+differ/)
  }

  setOffset(0)
  await within(PATIENCE_MS, () => isReady(third))
  await cluster.settled(3)
  expect((await clusterOf(third)).id).toBe(id)
  expect(eventsOf(third, 'restarting')).toHaveLength(1)
  const remaining = () =>
    Promise.all(keys.map(async (key) => (await check(third, key, 0)).remaining))
  await expect.poll(remaining, { timeout: PATIENCE_MS }).toEqual(keys.map(() => 0))
  await within(PATIENCE_MS, async () => (await check(third, 'new', 0)).consistency === 'exact')
})
