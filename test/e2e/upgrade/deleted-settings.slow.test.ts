import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import type { NodeStatus } from '../../../src/runtime/node-api.ts'
import { fetchJson, sendJson, unlessShed } from '../../support/http/json-requests.ts'
import { changeLimit } from '../../support/limits/limit-changes.ts'
import { checkAll, rolloutOn, startRollout } from '../../support/limits/rollouts.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { inspectionOf, type RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'
import { reloadAll } from './rule-changes.ts'

// Release 0.8.0 is the last one with `decided_by` and `partition_weights`.

const missing = releaseMissing('0.8.0')
const POLL = { timeout: DEADLINE_MS, interval: 100 }
const REAL = { timeout: 600_000 }

/** What a rule in local mode has, and what a rule with weights has. */
type Settings = Readonly<Record<'local' | 'weighted', object>>

const FORMER: Settings = {
  local: { decided_by: 'local' },
  weighted: { on_partition: 'share', partition_weights: 'demand' },
}
const REPLACED: Settings = {
  local: { overshoot: '25%', on_partition: 'fair' },
  weighted: { on_partition: 'fair' },
}
const REMOVED: Settings = { local: {}, weighted: { on_partition: 'share' } }

/** No token comes back during a test. Local mode needs a bucket. */
const quota = (count: number) => [{ rate: `${count}/300d` }]
const windowOf = (count: number) => [{ rate: `${count}/300d`, algorithm: 'sliding-window' }]

function localRules({ local }: Settings): readonly object[] {
  return [
    { name: 'local', limits: quota(120), ...local },
    { name: 'plans', tier: '{descriptor.plan}', tier_default: 'free', ...local },
  ]
}

function rulesWith(settings: Settings): string {
  const { weighted } = settings
  return JSON.stringify({
    version: 1,
    tiers: { free: { limits: quota(150) } },
    rules: [
      ...localRules(settings),
      { name: 'per-user', limits: windowOf(120), ...weighted },
      { name: 'login', limits: [{ rate: '1/s' }], block: '1h', ...weighted },
    ],
    overrides: [
      { rule: 'local', key: 'vip', limits: quota(180) },
      { rule: 'local', key: 'team-*', limits: quota(210) },
    ],
  })
}

/** Whole rules that are set at run time. They are stored with their settings. */
function storedRules({ local, weighted }: Settings): readonly object[] {
  return [
    { name: 'stored-local', limits: quota(240), ...local },
    { name: 'stored-weighted', limits: quota(270), ...weighted },
  ]
}

const STORED_LIMITS = [
  { rule: 'local', key: 'acme', limits: quota(300) },
  { rule: 'plans', key: 'acme', limits: quota(330) },
  { rule: 'per-user', key: 'acme', limits: windowOf(360) },
  { rule: 'local', key: 'mallory', limits: [{ rate: '0/s' }] },
]

/** Rule, key and limit. In local mode, each key with limits of its own is in a counter of its own. */
const ACCOUNTS = [
  ['local', 'ann', 120],
  ['local', 'vip', 180],
  ['local', 'team-a', 210],
  ['local', 'acme', 300],
  ['plans', 'ann', 150],
  ['plans', 'acme', 330],
  ['per-user', 'acme', 360],
  ['stored-local', 'ann', 240],
  ['stored-weighted', 'ann', 270],
] as const

const CANARY_LIMIT = 130
const COST = 10
const ATTACK = { rule: 'login', key: 'mallory' }

/** Everything that a cluster of 0.8.0 was given. */
class Stored {
  #rollout = ''
  #usersLimits: readonly number[] = []
  #used = 0

  static async createAt(node: RealNode, others: readonly RealNode[] = []): Promise<Stored> {
    const stored = new Stored()
    for (const entry of [...storedRules(FORMER), ...STORED_LIMITS]) await set(node, entry)
    stored.#rollout = (
      await startRollout(node, { limits: windowOf(CANARY_LIMIT), observe: '1d' })
    ).id
    for (const one of [node, ...others]) {
      await within(DEADLINE_MS, async () => (await checkAll(one, 0)).limit.includes(CANARY_LIMIT))
    }
    stored.#usersLimits = (await checkAll(node, 0)).limit
    await within(DEADLINE_MS, async () => !(await checkAt(node, ATTACK)).allowed)
    await stored.use(node)
    return stored
  }

  /** Each key takes tokens. A node in local mode refuses them while it waits for its peers. */
  async use(node: RealNode): Promise<void> {
    for (const [rule, key] of ACCOUNTS) {
      const take = async () => (await checkAt(node, { rule, key, cost: COST })).allowed
      await within(DEADLINE_MS, take)
    }
    expect((await checkAll(node, COST)).allowed).not.toContain(false)
    this.#used += COST
  }

  /** A backup has no rollouts, so all keys have the former limit after a restore. */
  async expectAt(node: RealNode, { isRestored = false } = {}): Promise<void> {
    const expected = ACCOUNTS.map(
      ([rule, key, limit]) => `${rule} ${key}: ${this.#used} of ${limit}`,
    )
    const read = async ([rule, key]: (typeof ACCOUNTS)[number]) => {
      const { limit, remaining } = await checkAt(node, { rule, key, cost: 0 })
      const used = isRestored ? await countedTokens(node, rule, key) : limit - remaining
      return `${rule} ${key}: ${used} of ${limit}`
    }
    await expect.poll(() => Promise.all(ACCOUNTS.map(read)), POLL).toEqual(expected)
    const limit = this.#usersLimits.map((one) => (isRestored ? 120 : one))
    const remaining = limit.map((one) => one - this.#used)
    await expect.poll(() => checkAll(node, 0), POLL).toMatchObject({ limit, remaining })
    if (!isRestored)
      expect(await rolloutOn(node, this.#rollout)).toMatchObject({ state: 'running' })
    expect(await checkAt(node, { rule: 'local', key: 'mallory' })).toMatchObject({ limit: 0 })
    expect((await checkAt(node, ATTACK)).retryAfterMs).toBeGreaterThan(1_800_000)
    const { managedLimits } = await fetchJson<NodeStatus>(`${node.admin}/api/v1/status`)
    expect(managedLimits).toMatchObject({ withoutEffect: [] })
  }
}

/** Restored counts do not say when in their slice they were used, and `fair` assumes its start for a bucket. */
async function countedTokens(node: RealNode, rule: string, key: string): Promise<number> {
  const { limits } = await inspectionOf(node, rule, key)
  return limits.flatMap(({ counts }) => counts).reduce((sum, { tokens }) => sum + tokens, 0)
}

async function set(node: RealNode, entry: object): Promise<void> {
  expect(await changeLimit(node, 'POST', '', entry)).toHaveProperty('id')
}

function run(program: string, ...words: string[]): void {
  execFileSync(process.execPath, [program, ...words], { stdio: 'pipe' })
}

async function stop(node: RealNode): Promise<void> {
  expect(await endNode(node, 'SIGTERM')).toBe(0)
}

describe.for([
  ['replaced', REPLACED],
  ['removed', REMOVED],
] as const)('with the settings %s', ([, settings]) => {
  test('the data directory and a backup of 0.8.0 open whole', REAL, async ({ skip }) => {
    skip(missing !== undefined, missing)
    const former = releasedCommand('0.8.0')
    const cluster = await emptyCluster(rulesWith(FORMER))
    const backup = join(cluster.folder, 'backup')
    const old = await cluster.launch('n1', [], cluster.dataFlags('n1'), former)
    const stored = await Stored.createAt(old)
    await stored.expectAt(old)
    run(former, 'backup', backup, '--admin', old.admin)
    await stop(old)
    writeFileSync(cluster.rulesFile, rulesWith(settings))

    const restored = await cluster.launch('n2')
    await cluster.settled(1)
    run(WEIR_COMMAND, 'restore', backup, '--admin', restored.admin)
    await stored.expectAt(restored, { isRestored: true })
    await stop(restored)

    const upgraded = await cluster.launch('n1', [], cluster.dataFlags('n1'))
    await stored.expectAt(upgraded)
    await stored.use(upgraded)
    await stored.expectAt(upgraded)
    await stop(upgraded)

    await stored.expectAt(await cluster.launch('n1', [], cluster.dataFlags('n1'), former))
    expect(complaintsOf(cluster.nodes)).toEqual([])
  })
})

async function startFormer(cluster: RealCluster): Promise<[RealNode, ...RealNode[]]> {
  const launch = (name: string, seeds: readonly string[]) =>
    cluster.launch(name, seeds, PATIENT_FORWARDS, releasedCommand('0.8.0'))
  const first = await launch('n1', [])
  const others = await Promise.all(['n2', 'n3'].map((name) => launch(name, first.peer)))
  await cluster.settled(3)
  return [first, ...others]
}

/** As in a deployment of sidecars: a node with the new rules and no data joins, and an old one leaves. */
async function replace(cluster: RealCluster, old: RealNode): Promise<RealNode> {
  const rules = join(cluster.folder, `rules-${old.name}.yaml`)
  writeFileSync(rules, rulesWith(REPLACED))
  const flags = [...PATIENT_FORWARDS, '--rules', rules]
  const node = await cluster.launch(`new-${old.name}`, old.peer, flags)
  await cluster.settled(4)
  await stop(old)
  await cluster.settled(3)
  return node
}

test.for(['a reload', 'rules that are set at run time'])(
  'no usage is lost if 0.8.0 leaves local mode by %s, and a rolling upgrade follows',
  REAL,
  async (way, { skip }) => {
    skip(missing !== undefined, missing)
    const cluster = await emptyCluster(rulesWith(FORMER))
    const [first, ...others] = await startFormer(cluster)
    const stored = await Stored.createAt(first, others)

    if (way === 'a reload') await reloadAll(cluster, rulesWith(REPLACED))
    else for (const rule of localRules(REPLACED)) await set(first, rule)
    for (const rule of storedRules(REPLACED)) await set(first, rule)
    for (const old of [first, ...others]) {
      await stored.use(await replace(cluster, old))
      for (const node of cluster.live) await stored.expectAt(node)
    }
    expect(complaintsOf(cluster.nodes)).toEqual([])
  },
)

/** Asks each node for more than the limit. Returns the tokens that all have admitted. */
async function flood(nodes: readonly RealNode[], rule: string, key: string): Promise<number> {
  let admitted = 0
  for (let round = 0; round < 25; round++) {
    for (const { url } of nodes) {
      const answer = await unlessShed(() => sendJson(`${url}/v1/check`, { rule, key, cost: COST }))
      expect(answer.status).toBe(200)
      if (((await answer.json()) as { allowed: boolean }).allowed) admitted += COST
    }
  }
  return admitted
}

// Without the step, nodes of 0.8.0 miss the acknowledgements of the others, and admit only their share.
// They count an override apart from the other nodes, so that share can come on top of the limit.
test('beside nodes in local mode, no check fails and no limit is given twice', REAL, async (it) => {
  it.skip(missing !== undefined, missing)
  const cluster = await emptyCluster(rulesWith(FORMER))
  const [first, ...others] = await startFormer(cluster)
  for (const old of [first, ...others.slice(0, 1)]) {
    await replace(cluster, old)
    for (const [rule, key, limit] of [
      ['local', `ann-${old.name}`, 120],
      ['local', `team-${old.name}`, 210],
      ['per-user', `ann-${old.name}`, 120],
    ] as const)
      expect(await flood(cluster.live, rule, key), `${rule} ${key}`).toBeLessThan(2 * limit)
  }
  expect(complaintsOf(cluster.nodes)).toEqual([])
})
