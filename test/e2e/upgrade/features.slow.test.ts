import { expect, onTestFinished, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { checkAll, startRollout } from '../../support/limits/rollouts.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster, type Version } from './mixed-cluster.ts'
import { releaseMissing } from './released-build.ts'

const RULES = `version: 1
tiers:
  pro: { limits: [{ rate: 20/d }] }
rules:
  - { name: owed, limits: [{ rate: 100/d }] }
  - { name: divided, limits: [{ rate: 300/d }], regions: lease }
  - { name: probe, limits: [{ rate: 1000/s }], regions: lease }
  - { name: per-user, tier: pro, tier_default: pro }
`
const KEYS = Array.from({ length: 6 }, (_, at) => `user-${at}`)
/** So many that a rollout has some of them in its tenth. */
const CUSTOMERS = Array.from({ length: 150 }, (_, at) => `customer-${at}`)
const HOUR_MS = 3_600_000
const FALLBACKS = ['replica', 'local']
const flagsOf = (name: string) => ['--region', name === 'n1' ? 'eu' : 'us', ...PATIENT_FORWARDS]

interface Customer {
  admitted: number
  /** Answers that another node has given for a late owner. Each can be a token too many, or count twice. */
  late: number
  readonly limits: Set<number>
}

/** What the customer has got, without the difference that late owners explain. */
function admittedInTime({ admitted, late }: Customer, limit: number): number {
  return Math.abs(admitted - limit) <= late ? limit : admitted
}

/** Clients with debts, with allotments in two regions, and with a tier that is being rolled out. */
class Clients {
  readonly admitted = new Map<string, number>()
  readonly customers = CUSTOMERS.map((): Customer => ({ admitted: 0, late: 0, limits: new Set() }))
  /** The rules with a check that a region has admitted from its allotment. */
  readonly byRegion = new Set<string>()
  readonly #cluster: MixedCluster

  constructor(cluster: MixedCluster) {
    this.#cluster = cluster
  }

  get nodes(): readonly RealNode[] {
    return this.#cluster.running.map(({ node }) => node)
  }

  /** Asks each node so many times for each key. */
  async use(rule: string, times: number): Promise<void> {
    for (const key of KEYS) {
      for (const node of this.nodes.flatMap((one) => new Array<RealNode>(times).fill(one))) {
        const { allowed, decidedBy } = await checkAt(node, { rule, key })
        const name = `${rule} ${key}`
        if (allowed) this.admitted.set(name, (this.admitted.get(name) ?? 0) + 1)
        if (allowed && decidedBy === 'region') this.byRegion.add(rule)
      }
    }
  }

  async useUntilAllotted(rule: string): Promise<void> {
    const isAllotted = async () => {
      await this.use(rule, 1)
      return this.byRegion.has(rule)
    }
    await within(DEADLINE_MS, isAllotted, 200)
  }

  /** Asks each node once for each customer. */
  async useTier(): Promise<void> {
    for (const node of this.nodes) {
      const { allowed, limit, decidedBy } = await checkAll(node, 1, CUSTOMERS)
      for (const [at, customer] of this.customers.entries()) {
        customer.limits.add(limit[at] as number)
        if (allowed[at]) customer.admitted += 1
        if (FALLBACKS.includes(decidedBy[at] as string)) customer.late += 1
      }
    }
  }

  most(rule: string): number {
    return Math.max(...KEYS.map((key) => this.admitted.get(`${rule} ${key}`) ?? 0))
  }

  async owe(prefix: string): Promise<void> {
    const url = `${this.nodes[0]?.url}/v1/penalty`
    for (const key of KEYS)
      await fetchJson<Answer>(url, { rule: 'owed', key: prefix + key, cost: 300 })
  }

  /** The shortest wait of the keys with a debt. */
  async waitHours(prefix: string): Promise<number> {
    const [node] = this.nodes as [RealNode]
    const answers = await Promise.all(
      KEYS.map((key) => checkAt(node, { rule: 'owed', key: prefix + key })),
    )
    return Math.min(...answers.map(({ retryAfterMs = 0 }) => retryAfterMs / HOUR_MS))
  }

  async replaceAll(version: Version): Promise<void> {
    for (const name of this.#cluster.names) {
      await this.#cluster.replace(name, version)
      await this.#cluster.agreeOnRing()
      await this.use('divided', 10)
      await this.useTier()
    }
  }
}

test('debts, allotments and a rollout last through an upgrade and a rollback', async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const cluster = await MixedCluster.start(['old', 'old', 'old'], RULES, true, 0, flagsOf)
  onTestFinished(() => cluster.end())
  const clients = new Clients(cluster)
  const limits = [{ rate: '24/d' }]
  const { id } = await startRollout(clients.nodes[0] as RealNode, {
    rule: undefined,
    tier: 'pro',
    limits,
    observe: '1h',
  })
  await within(DEADLINE_MS, async () => {
    const seen = await Promise.all(clients.nodes.map((node) => checkAll(node, 0, CUSTOMERS)))
    return seen.every(({ limit }) => limit.includes(24))
  })
  await clients.owe('old ')
  // A new owner gives no allotment for some seconds. Asking for `divided` meanwhile would use it up.
  await clients.useUntilAllotted('probe')
  await clients.useUntilAllotted('divided')
  await clients.useTier()

  await clients.replaceAll('new')
  // A debt of 200 takes 48 hours.
  const upgraded = await clients.waitHours('old ')
  expect(upgraded).toBeGreaterThan(48)
  await clients.owe('new ')
  await clients.replaceAll('old')
  expect(await clients.waitHours('new ')).toBeGreaterThan(48)
  await clients.replaceAll('new')
  const again = await clients.waitHours('new ')
  expect(again).toBeGreaterThan(48)

  const tier = clients.customers.map(
    (one) => `${admittedInTime(one, Math.max(...one.limits))} of ${[...one.limits]}`,
  )
  const figures = {
    upgraded,
    again,
    divided: clients.most('divided'),
    tier: [...new Set(tier)].sort(),
    late: clients.customers.reduce((sum, { late }) => sum + late, 0),
  }
  console.log(
    `upgrade and rollback with debts, allotments and a rollout: ${JSON.stringify(figures)}`,
  )
  expect(figures.divided).toBeLessThanOrEqual(300)
  expect(figures.tier).toEqual(['20 of 20', '24 of 24'])
  // A late owner spoils about 50 of the 4,500 answers. Many more would excuse lost counts.
  expect(figures.late).toBeLessThan(450)

  await fetchJson(`${clients.nodes[0]?.admin}/api/v1/rollouts/${id}/promote`, {})
  await within(DEADLINE_MS, async () => {
    const seen = await Promise.all(clients.nodes.map((node) => checkAll(node, 0, CUSTOMERS)))
    return seen.every(({ limit }) => !limit.includes(20))
  })
  for (let turn = 0; turn < 3; turn++) await clients.useTier()
  expect(new Set(clients.customers.map((one) => admittedInTime(one, 24)))).toEqual(new Set([24]))
  expect(complaintsOf(cluster.lives.map(({ node }) => node))).toEqual([])
}, 600_000)
