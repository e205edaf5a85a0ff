import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, type TestContext, test } from 'vitest'
import type { Overview } from '../../../src/insight/overview/cluster-overview.ts'
import type { NodeStatus } from '../../../src/runtime/node-api.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { keyOwnedBy } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

const [BURST, OVERSHOOT] = [20, 4]
/** The previous release lists no levels, which the headers of the bucket `shown` need. */
const rulesWith = (overshoot: number | string) => `version: 1
rules:
  - { name: api, limits: [{ rate: ${BURST}/d }], overshoot: ${overshoot}, headers: none }
  - { name: shown, limits: [{ rate: ${BURST}/d }], overshoot: ${overshoot} }
`

const check = (node: RealNode, key: string, cost = 1) => checkAt(node, { rule: 'api', key, cost })

/** Each node has its own rules file. */
async function start(skip: TestContext['skip']) {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster(rulesWith(OVERSHOOT))
  const ownFile = join(cluster.folder, 'current.yaml')
  writeFileSync(ownFile, rulesWith(OVERSHOOT))
  const old = await cluster.launch('n1', [], PATIENT_FORWARDS, releasedCommand())
  const current = await cluster.launch('n2', old.peer, [...PATIENT_FORWARDS, '--rules', ownFile])
  await cluster.settled(2)
  const directions = [
    [old, current],
    [current, old],
  ] as const
  function setOvershoot(node: RealNode, overshoot: number | string): void {
    writeFileSync(node === old ? cluster.rulesFile : ownFile, rulesWith(overshoot))
    node.process.kill('SIGHUP')
  }
  return { cluster, old, current, directions, setOvershoot }
}

let keyCount = 0

/** Checks new keys of `owner` until one is decided in this way, and returns it. */
function keyDecidedBy(decidedBy: string, asked: RealNode, owner: RealNode): Promise<string> {
  return within(DEADLINE_MS, async () => {
    const key = await keyOwnedBy(owner, 'api', `key-${keyCount++}`)
    return (await check(asked, key)).decidedBy === decidedBy && key
  })
}

async function read<Body>({ admin }: RealNode, route: string): Promise<Body> {
  return (await fetch(`${admin}/api/v1/${route}`)).json() as Promise<Body>
}

test('each release admits keys of the other at once, within the bound', async ({ skip }) => {
  const { cluster, old, current, directions } = await start(skip)
  for (const [asked, owner] of directions) {
    // Owners decide until the nodes have agreed on their caps.
    const key = await keyDecidedBy('at_once', asked, owner)
    await expect
      .poll(() => check(owner, key, 0), { timeout: DEADLINE_MS })
      .toMatchObject({ remaining: BURST - 1 })
    let admitted = 1
    for (let sent = 0; sent < 2 * BURST; sent++)
      if ((await check(sent % 2 === 0 ? asked : owner, key)).allowed) admitted++
    expect(admitted).toBeGreaterThanOrEqual(BURST)
    expect(admitted).toBeLessThanOrEqual(BURST + OVERSHOOT)
  }

  const shown = { rule: 'shown', key: await keyOwnedBy(old, 'shown', 'shown') }
  expect(await checkAt(current, shown)).toMatchObject({ decidedBy: 'owner', remaining: BURST - 1 })
  const { overshootForwards, rules } = await read<NodeStatus>(current, 'status')
  expect(rules).toEqual((await read<NodeStatus>(old, 'status')).rules)
  expect(overshootForwards?.[1]).toMatchObject({ rule: 'shown', forwarded: { headers: 1 } })
  // The live page of each release accepts the report of the other.
  for (const node of cluster.nodes) {
    await within(DEADLINE_MS, async () => {
      const { members } = await read<Overview>(node, 'overview')
      return members.every(({ report }) => report !== null)
    })
  }
  expect(complaintsOf(cluster.nodes)).toEqual([])
}, 600_000)

test('the previous release refuses 1/node with a reason, and owners decide until it is taken back', async ({
  skip,
}) => {
  const { cluster, old, current, directions, setOvershoot } = await start(skip)
  for (const [asked, owner] of directions) await keyDecidedBy('at_once', asked, owner)
  for (const node of cluster.nodes) setOvershoot(node, '1/node')
  const reason = /overshoot must be a whole number.*1\/node/
  await expect
    .poll(async () => (await read<NodeStatus>(old, 'status')).rules.refused, {
      timeout: DEADLINE_MS,
    })
    .toMatch(reason)
  const words = [releasedCommand(), 'rules', 'check', cluster.rulesFile]
  expect(spawnSync(process.execPath, words, { encoding: 'utf8' }).stderr).toMatch(reason)

  const usedUp: string[] = []
  for (const [asked, owner] of directions) {
    const key = await keyDecidedBy('owner', asked, owner)
    for (let remaining = BURST - 2; remaining >= 0; remaining--)
      expect(await check(asked, key)).toMatchObject({ decidedBy: 'owner', remaining })
    expect((await check(asked, key)).allowed).toBe(false)
    usedUp.push(key)
  }

  for (const node of cluster.nodes) setOvershoot(node, OVERSHOOT)
  for (const [asked, owner] of directions) await keyDecidedBy('at_once', asked, owner)
  for (const key of usedUp) expect((await check(current, key, 0)).remaining).toBe(0)
  expect(complaintsOf(cluster.nodes).filter((line) => !reason.test(line))).toEqual([])
}, 600_000)
