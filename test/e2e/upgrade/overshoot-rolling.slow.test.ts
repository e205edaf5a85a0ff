import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { inspectionOf, keyOwnedBy } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

// An upgrade and a rollback under traffic. No token returns during this test, so its speed does not matter.

const NODES = 4
const BURST = 100
const BOUNDS = { quarter: BURST / 4, 'per-node': NODES - 1 }
type Rule = keyof typeof BOUNDS
const RULE_NAMES = Object.keys(BOUNDS) as Rule[]
const RULES = `version: 1
defaults: { on_partition: fair }
rules:
  - { name: quarter, limits: [{ rate: ${BURST}/d }], overshoot: 25% }
  - { name: per-node, limits: [{ rate: ${BURST}/d }], overshoot: 1/node }
`
const PAUSE_MS = 200
/** For each owner in each mixture of releases. */
const FLOODS = 4
/** While a cap moves, two nodes can show it within one flood. So many floods of the whole test are a defect. */
const EXCESSES_MAX = 3

interface Usage {
  readonly rule: Rule
  readonly key: string
  readonly admitted: number
  /** False if a node has decided for a late owner. Other bounds hold then, and a check can count twice. */
  readonly isHealthy: boolean
}

/** New keys for each round, and what they have got. */
class Traffic {
  readonly usages: Usage[] = []
  readonly excesses: string[] = []
  checks = 0
  #keys = 0

  /** For each rule, a calm customer and a flood. */
  async round(nodes: readonly RealNode[]): Promise<void> {
    const owner = nodes[this.usages.length % nodes.length] as RealNode
    for (const rule of RULE_NAMES) {
      await this.flood(rule, owner, nodes)
      const check = { rule, key: `calm-${this.#keys++}` }
      const answers = await Promise.all(nodes.map((node) => checkAt(node, check)))
      expect(answers.filter(({ allowed }) => !allowed)).toEqual([])
      this.#record(check, answers, answers.length)
    }
  }

  /**
   * The worst case: the owner admits the whole burst, while each other node gets more checks than the
   * bound in one batch. Returns the cap of each other node: what it has admitted at once.
   */
  async flood(rule: Rule, owner: RealNode, nodes: readonly RealNode[]): Promise<number[]> {
    const check = { rule, key: await keyOwnedBy(owner, rule, `flood-${this.#keys++}`) }
    const checks = Array.from({ length: BOUNDS[rule] + 1 }, () => check)
    const batchAt = async ({ url }: RealNode) =>
      (await fetchJson<{ answers: Answer[] }>(`${url}/v1/check`, { checks })).answers
    const [whole, ...batches] = await Promise.all([
      checkAt(owner, { ...check, cost: BURST }),
      ...nodes.filter((node) => node !== owner).map(batchAt),
    ])
    const admitted = batches.flat().filter(({ allowed }) => allowed).length
    this.#record(check, [whole, ...batches.flat()], admitted + (whole.allowed ? BURST : 0))
    return batches.map((batch) => batch.filter(({ decidedBy }) => decidedBy === 'at_once').length)
  }

  #record(check: Pick<Usage, 'rule' | 'key'>, answers: readonly Answer[], admitted: number): void {
    // A check that fails has a problem in place of an answer.
    expect(answers.filter((answer) => typeof answer?.allowed !== 'boolean')).toEqual([])
    const isHealthy = answers.every(({ consistency }) => /exact|bounded/.test(consistency))
    if (isHealthy) expect(admitted, check.key).toBeLessThanOrEqual(BURST + BOUNDS[check.rule])
    this.usages.push({ ...check, admitted, isHealthy })
    this.checks += answers.length
  }
}

/** Each node admits at once for each owner, and together they keep the bound. Returns the largest sum. */
async function expectCaps(traffic: Traffic, rule: Rule, nodes: readonly RealNode[]) {
  const sums: number[] = []
  for (const owner of nodes) {
    const untilMs = performance.now() + DEADLINE_MS
    for (let floods = 0; floods < FLOODS;) {
      const caps = await traffic.flood(rule, owner, nodes)
      const sum = caps.reduce((all, cap) => all + cap)
      const what = `the caps ${caps} of ${rule} for a key of ${owner.name}`
      if (sum > BOUNDS[rule]) {
        traffic.excesses.push(what)
        expect(traffic.excesses.length, traffic.excesses.join('; ')).toBeLessThan(EXCESSES_MAX)
      } else if (caps.includes(0)) {
        expect(performance.now(), `${what} stay 0`).toBeLessThan(untilMs)
        await delay(PAUSE_MS)
      } else {
        sums.push(sum)
        floods += 1
      }
    }
  }
  return Math.max(...sums)
}

/** These checks take nothing, so counts that were lost stay lost however often they are repeated. */
async function expectCounted(usages: readonly Usage[], nodes: readonly RealNode[]): Promise<void> {
  const isRight = async ({ rule, key, admitted, isHealthy }: Usage) => {
    const { owners } = await inspectionOf(nodes[0] as RealNode, rule, key)
    const owner = nodes.find(({ name }) => name === owners[0])
    const answer = owner && (await checkAt(owner, { rule, key, cost: 0 }))
    const left = Math.max(0, BURST - admitted)
    return (
      answer !== undefined && (isHealthy ? answer.remaining === left : answer.remaining <= left)
    )
  }
  const open = new Set(usages)
  const wrong = async () => {
    for (const usage of open) if (await isRight(usage)) open.delete(usage)
    return [...open]
  }
  await expect.poll(wrong, { timeout: DEADLINE_MS }).toEqual([])
}

test('25% and 1/node keep their bounds and counts in an upgrade and a rollback', async ({
  skip,
}) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const versions = Array.from({ length: NODES }, () => 'old' as const)
  const cluster = await MixedCluster.start(versions, RULES, false, 0, () => PATIENT_FORWARDS)
  onTestFinished(() => cluster.end())
  const nodes = () => cluster.running.map(({ node }) => node)
  const traffic = new Traffic()
  const lines: string[] = []
  const expectSteady = async () => {
    await cluster.agreeOnRing()
    const caps: string[] = []
    for (const rule of RULE_NAMES)
      caps.push(`${rule} ${await expectCaps(traffic, rule, nodes())} of ${BOUNDS[rule]}`)
    lines.push(`${cluster.running.map(({ version }) => version)}: at once ${caps.join(', ')}`)
  }
  await expectSteady()
  for (const version of ['new', 'old'] as const) {
    for (const name of cluster.names) {
      // The node leaves with admissions that it has not reported yet.
      await traffic.round(nodes())
      const others = nodes().filter((node) => node.name !== name)
      let isReplaced = false
      const send = async () => {
        for (; !isReplaced; await delay(PAUSE_MS)) await traffic.round(others)
      }
      await Promise.all([cluster.replace(name, version).finally(() => (isReplaced = true)), send()])
      await traffic.round(nodes())
      await expectSteady()
    }
    await expectCounted(traffic.usages, nodes())
  }
  const judged = traffic.usages.filter(({ isHealthy }) => isHealthy)
  for (const rule of RULE_NAMES) {
    const most = Math.max(...judged.map((one) => (one.rule === rule ? one.admitted : 0)))
    lines.push(`${rule}: at most ${most} admitted, of ${BURST} + ${BOUNDS[rule]}`)
  }
  const keys = traffic.usages.length
  lines.push(`${traffic.checks} checks; ${keys} keys, ${keys - judged.length} with a late owner`)
  console.log(lines.join('\n'))
  expect(judged.length).toBeGreaterThan(0.75 * keys)
  expect(complaintsOf(cluster.lives.map(({ node }) => node))).toEqual([])
}, 600_000)
