import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { TestNode } from '../support/in-process/test-node.ts'
import { startTestNode, type TestNodeSettings } from './frozen.ts'
import { RELEASES, RELEASES_WITH_RESERVATIONS, rulesFileOf, samplesOf } from './samples.ts'
import {
  CHANGED_LIMIT,
  CLUSTER_NAME,
  HASHED_LIMIT,
  ROLLOUT,
  SECOND_MS,
  SENT_LIMITS,
  SET_LIMITS,
} from './scenario.ts'

// Limits that were set at run time, and keys with limits of their own.

const NOW_MS = SECOND_MS + 300_000
const PATH = '/api/v1/rate-limits'

/** Release 0.1.0 has neither. */
const LATER_RELEASES = RELEASES.filter((release) => release !== '0.1.0')
const folder = mkdtempSync(join(tmpdir(), 'weir-compatibility-'))
const nodes: TestNode[] = []

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.close()))
  rmSync(folder, { recursive: true })
})

async function start(
  release: string,
  options: Omit<TestNodeSettings, 'rules' | 'clock'> = {},
): Promise<TestNode> {
  const rules = rulesFileOf(release)
  const node = await startTestNode({
    rules,
    clock: { nowMs: () => NOW_MS },
    ...options,
  })
  nodes.push(node)
  return node
}

/** Nodes write to their files, and samples do not change. */
function copyOf(release: string, name: string): string {
  const copy = join(folder, `${release}-${name}`)
  copyFileSync(samplesOf(release).pathOf(name), copy)
  return copy
}

async function read(node: TestNode, url: string) {
  return (await node.admin.inject(url)).json()
}

describe.each(LATER_RELEASES)('the data directory of release %s', (release) => {
  const { reservations } = samplesOf(release)
  let node: TestNode
  beforeAll(async () => {
    const snapshotFile = copyOf(release, 'snapshot.bin')
    node = await start(release, { snapshotFile, limitsFile: copyOf(release, 'limits.log') })
  })

  test('has the limits that were set', async () => {
    const { limits } = await read(node, PATH)
    const expected = [CHANGED_LIMIT, ...SET_LIMITS.slice(1)]
    expect(limits).toHaveLength(expected.length)
    for (const limit of expected) expect(limits).toContainEqual(expect.objectContaining(limit))
  })

  test('has who changed them, and why', async () => {
    const { changes } = await read(node, `${PATH}/history`)
    const ofAcme = changes.filter(({ key }: { key?: string }) => key === 'acme')
    expect(ofAcme).toMatchObject([
      { author: 'bob', reason: 'plan', outcome: 'applied' },
      { author: 'ana', reason: 'trial', outcome: 'applied' },
    ])
  })

  test('has a running rollout', async () => {
    const { rule, limits } = ROLLOUT
    const { rollouts } = await read(node, '/api/v1/rollouts')
    expect(rollouts).toMatchObject([{ rule, limits, state: 'running', author: 'ana' }])
  })

  test.each([
    ['limits set at run time', { rule: 'monthly', key: 'acme' }, 5_000 - 320],
    ['an override', { rule: 'monthly', key: 'vip' }, 2_000 - 40],
    ['limits in requests', { rule: 'per-plan', key: 'alice', limits: SENT_LIMITS }, 500 - 70],
  ])('has the usage of a key with %s', async (_, check, remaining) => {
    expect(await node.check({ ...check, cost: 0 })).toMatchObject({ remaining })
  })

  if (!RELEASES_WITH_RESERVATIONS.includes(release)) return
  test('has what a reservation with limits needs to be settled', async () => {
    const settled = await node.settle(reservations[3] ?? '', 4)
    expect(settled).toMatchObject({ type: 'settled', again: false })
    const check = { rule: 'per-plan', key: 'alice', limits: SENT_LIMITS, cost: 0 }
    expect(await node.check(check)).toMatchObject({ remaining: 500 - 64 })
  })
})

describe.each(LATER_RELEASES)('release %s', (release) => {
  const { pathOf } = samplesOf(release)

  test('limits of keys whose texts are not stored apply', async () => {
    const cluster = { name: CLUSTER_NAME, secretFile: pathOf('secret.key'), listen: [] }
    const node = await start(release, { limitsFile: copyOf(release, 'hashed-limits.log'), cluster })
    const { rule, key } = HASHED_LIMIT
    expect(await node.check({ rule, key, cost: 0 })).toMatchObject({ remaining: 7_000 })
  })

  test.each(['limits.ndjson', 'limits.csv'])('its export %s can be imported', async (name) => {
    const node = await start(release)
    const imported = await node.admin.inject({
      method: 'POST',
      url: `${PATH}/import`,
      headers: { 'content-type': 'text/plain' },
      payload: readFileSync(pathOf(name)),
    })
    expect(imported.body).toContain('"done":true')
    const { limits } = await read(node, PATH)
    expect(limits).toHaveLength(SET_LIMITS.length)
    expect(limits).toContainEqual(expect.objectContaining(CHANGED_LIMIT))
  })
})
