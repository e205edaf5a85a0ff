import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, type TestContext, test } from 'vitest'
import { createClient } from '../../../src/sdk/client/index.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster } from './mixed-cluster.ts'
import { PREVIOUS_RELEASE, releaseMissing } from './released-build.ts'

// The steps of docs/operation/upgrade.md: a node gets checks until it has stopped, and again once it is ready.
// The rules have no tiers_count, on_partition or loose_paths, so each release applies its own defaults.

const QUOTA = 20
const LIMITS = `limits: [{ rate: ${QUOTA}/month }]`
const TIERS = `tier: '{descriptor.plan}', tier_default: free`
const RULES = `version: 1
tiers:
  free: { limits: [{ rate: ${QUOTA / 2}/month }] }
  pro: { ${LIMITS} }
rules:
  - { name: plain, ${LIMITS} }
  - { name: plans, ${TIERS} }
  - { name: billed, ${TIERS}, billing_day: '{descriptor.since}' }
  - { name: visitors, match: { path: /signup }, key: '{ip}', ${LIMITS} }
  - { name: pages, match: { path: '/pages/**' }, key: '{path}', ${LIMITS} }
`
const since = new Date(Date.now() - 3 * 86_400_000).toISOString()

interface NamedCheck {
  readonly rule: string
  readonly key: string
  readonly descriptors?: Readonly<Record<string, string>>
}
type Check = NamedCheck | { readonly path: string; readonly ip: string }

/** The check of each kind of customer, by the customer's number. One of each kind uses up its quota at any time. */
const KINDS: Readonly<Record<string, (at: number) => Check>> = {
  'no tiers': (at) => ({ rule: 'plain', key: `${at}` }),
  'tier pro': (at) => ({ rule: 'plans', key: `pro-${at}`, descriptors: { plan: 'pro' } }),
  'tier "Pro"': (at) => ({ rule: 'plans', key: `spelled-${at}`, descriptors: { plan: 'Pro' } }),
  'billing day': (at) => ({ rule: 'billed', key: `${at}`, descriptors: { plan: 'pro', since } }),
  IPv4: (at) => ({ path: '/signup', ip: `10.0.${at >> 8}.${at & 255}` }),
  IPv6: (at) => ({ path: '/signup', ip: `2001:db8:${at.toString(16)}::8` }),
  path: (at) => ({ path: `/pages/${at}`, ip: '192.0.2.1' }),
  'path with capitals': (at) => ({ path: `/pages/Report-${at}/`, ip: '192.0.2.1' }),
}
const PACE_MS = 40
/** How long each mixture of releases runs. */
const STEADY_MS = 3_000

/** Customers that use up their quota one after the other, and keep coming back for more. */
class Customers {
  /** For each kind, the checks that each customer was allowed. */
  readonly admitted = new Map(Object.keys(KINDS).map((kind) => [kind, [] as number[]]))
  readonly failures: string[] = []
  /** Decided without the owner, which a busy machine can cause. They explain a red run. */
  readonly degraded: Check[] = []
  checks = 0
  #doors: readonly { urls: readonly string[]; client: ReturnType<typeof createClient> }[] = []
  #isStopped = false
  #running: Promise<unknown> | undefined

  /** Each node is the first one of a client, which asks the others if it does not answer. */
  sendTo(all: readonly string[]): void {
    this.#doors = all.map((_, first) => {
      const urls = [...all.slice(first), ...all.slice(0, first)]
      const client = createClient({ url: urls, onFailure: 'closed', deadlineMs: DEADLINE_MS })
      onTestFinished(() => client.close())
      return { urls, client }
    })
  }

  start(): void {
    this.#isStopped = false
    this.#running = Promise.all(Object.keys(KINDS).map((kind) => this.#send(kind)))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  /** Every customer takes what is left, so that counts which were lost show. */
  async useUp(): Promise<void> {
    const ofKinds = [...this.admitted].map(async ([kind, customers]) => {
      for (const at of customers.keys())
        for (let tries = 0; tries <= QUOTA && (await this.#check(kind, at));) tries++
    })
    await Promise.all(ofKinds)
  }

  /** Returns whether the check was admitted. */
  async #check(kind: string, at: number): Promise<boolean> {
    const isAdmitted = await this.#ask(KINDS[kind]?.(at) as Check).catch((error: Error) => {
      this.failures.push(`${kind} ${at}: ${error.message}`)
      return false
    })
    const customers = this.admitted.get(kind) as number[]
    customers[at] = (customers[at] ?? 0) + Number(isAdmitted)
    return isAdmitted
  }

  async #ask(check: Check): Promise<boolean> {
    this.checks += 1
    // The number of kinds and that of nodes have a common divisor, so a plain turn could keep a kind at one node.
    const door = this.#doors[(this.checks + (this.checks >> 3)) % this.#doors.length]
    if (door === undefined) throw new Error('there is no node')
    const answer =
      'rule' in check ? await door.client.check(check) : await askAsProxy(door.urls, check)
    if ('failure' in answer && answer.failure) throw new Error(answer.failure.detail)
    if ('consistency' in answer && answer.consistency === 'degraded') this.degraded.push(check)
    return answer.allowed
  }

  async #send(kind: string): Promise<void> {
    let present = this.admitted.get(kind)?.length ?? 0
    for (let turn = 0; !this.#isStopped; turn++) {
      if (!(await this.#check(kind, present))) present++
      await this.#check(kind, turn % (present + 1))
      await delay(PACE_MS)
    }
  }
}

interface Verdict {
  readonly allowed: boolean
  readonly consistency?: string | undefined
}

/** A proxy asks the next node if one is draining or has closed its port. Any other error is a failure. */
async function askAsProxy(urls: readonly string[], request: object): Promise<Verdict> {
  const body = JSON.stringify({ descriptors: {}, ...request })
  const headers = { 'content-type': 'application/json' }
  for (const url of urls.slice(0, 2)) {
    const response = await fetch(`${url}/v1/check`, { method: 'POST', headers, body }).catch(
      () => undefined,
    )
    const answer = (await response?.json()) as (Verdict & { code?: string }) | undefined
    if (answer === undefined || answer.code === 'draining') continue
    if (answer.code !== undefined) throw new Error(JSON.stringify(answer))
    return answer
  }
  throw new Error('two nodes have stopped')
}

async function startOld(keepsData: boolean, { skip }: TestContext) {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const cluster = await MixedCluster.start(['old', 'old', 'old'], RULES, keepsData, 0)
  onTestFinished(() => cluster.end())
  const customers = new Customers()
  customers.sendTo(cluster.doors)
  customers.start()
  onTestFinished(() => customers.stop())
  await delay(STEADY_MS)
  return { cluster, customers }
}

/** Whether a customer who has used up the tier pro gets more in the tier free. */
async function givesSecondQuota({ doors: [url = ''] }: MixedCluster, key: string) {
  await checkAt({ url }, { rule: 'plans', key, descriptors: { plan: 'pro' }, cost: QUOTA })
  return (await checkAt({ url }, { rule: 'plans', key, descriptors: { plan: 'free' } })).allowed
}

async function versionsOf({ running }: MixedCluster): Promise<Set<string | undefined>> {
  const texts = running.map(async ({ node }) => (await fetch(`${node.admin}/metrics`)).text())
  const version = /^rate_limiter_config_info\{.*version="(\w+)"/m
  return new Set((await Promise.all(texts)).map((text) => version.exec(text)?.[1]))
}

async function expectOneQuotaEach(title: string, cluster: MixedCluster, customers: Customers) {
  await customers.stop()
  await customers.useUp()
  const { admitted, checks, failures, degraded } = customers
  const figures = [...admitted].map(([kind, all]) => {
    return `  ${kind}: ${all.length} customers got ${Math.min(...all)} to ${Math.max(...all)} of ${QUOTA}/month`
  })
  console.log(
    [
      `${title}: ${checks} checks, ${failures.length} failed, ${degraded.length} degraded`,
      ...figures,
    ].join('\n'),
  )
  expect(failures).toEqual([])
  for (const [kind, all] of admitted) {
    const most = Math.max(...all)
    expect(most, `${kind} ${all}; degraded: ${JSON.stringify(degraded)}`).toBeLessThanOrEqual(QUOTA)
    // "Pro" has the larger quota only while all nodes are new, which may end before it is used up.
    expect(most, kind).toBeGreaterThan(kind === 'tier "Pro"' ? QUOTA / 2 : QUOTA - 1)
    expect(all.length, kind).toBeGreaterThan(2)
  }
  expect(complaintsOf(cluster.lives.map(({ node }) => node))).toEqual([])
}

test.for(['without', 'with'])(
  `a rolling upgrade from ${PREVIOUS_RELEASE} under load, and its rollback, %s data directories: no check fails, and no quota is given twice`,
  { timeout: 600_000 },
  async (disks, context) => {
    const { cluster, customers } = await startOld(disks === 'with', context)
    const { doors, names } = cluster
    const [rulesVersion = 'none'] = await versionsOf(cluster)
    for (const version of ['new', 'old'] as const) {
      for (const [at, name] of names.entries()) {
        await cluster.replace(name, version, () => customers.sendTo(doors.toSpliced(at, 1)))
        customers.sendTo(doors)
        await cluster.agreeOnRing()
        await delay(STEADY_MS)
        expect([...(await versionsOf(cluster))]).toEqual([rulesVersion])
      }
      expect(await givesSecondQuota(cluster, `changer-${version}`)).toBe(version === 'old')
    }
    await expectOneQuotaEach(`rolling, ${disks} data directories`, cluster, customers)
  },
)

test(`all nodes of ${PREVIOUS_RELEASE} stop, this release starts with their data directories, and back: no quota is given twice`, {
  timeout: 600_000,
}, async (context) => {
  const { cluster, customers } = await startOld(true, context)
  for (const version of ['new', 'old'] as const) {
    await customers.stop()
    await cluster.restartAll(version)
    customers.sendTo(cluster.doors)
    customers.start()
    await delay(2 * STEADY_MS)
    expect(await givesSecondQuota(cluster, `changer-${version}`)).toBe(version === 'old')
  }
  await expectOneQuotaEach('from data directories', cluster, customers)
})
