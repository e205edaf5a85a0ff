import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { createClient } from '../../../src/sdk/client/index.ts'
import { complaintsOf, DEADLINE_MS, MixedCluster } from './mixed-cluster.ts'
import { PREVIOUS_RELEASE, releaseMissing } from './released-build.ts'

// The steps of docs/operation/upgrade.md: a node gets checks until it has stopped, and again once it is ready.

const QUOTA = 20
const RULES = `version: 1
rules:
  - { name: plan, limits: [{ rate: ${QUOTA}/month }] }
`
/** So many customers are using up their quota at any time. */
const SENDERS = 8
const PACE_MS = 40
/** How long each mixture of releases runs. */
const STEADY_MS = 3_000

/** Customers that use up their quota one after the other, and keep coming back for more. */
class Customers {
  readonly admitted = new Map<string, number>()
  readonly failures: string[] = []
  checks = 0
  #clients: readonly ReturnType<typeof createClient>[] = []
  #isStopped = false
  readonly #running: Promise<unknown>

  constructor(urls: readonly string[]) {
    this.sendTo(urls)
    this.#running = Promise.all(Array.from({ length: SENDERS }, (_, at) => this.#send(at)))
  }

  /** Each node is the first one of a client, which asks the others if it does not answer. */
  sendTo(urls: readonly string[]): void {
    this.#clients = urls.map((_, first) => {
      const url = [...urls.slice(first), ...urls.slice(0, first)]
      const client = createClient({ url, onFailure: 'closed', deadlineMs: DEADLINE_MS })
      onTestFinished(() => client.close())
      return client
    })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  /** Returns whether the check was admitted. */
  async check(key: string): Promise<boolean> {
    const client = this.#clients[this.checks++ % this.#clients.length]
    const answer = await client?.check({ rule: 'plan', key }).catch((error: Error) => {
      return { allowed: false, failure: { detail: error.message } }
    })
    if (answer?.failure !== undefined) this.failures.push(`${key}: ${answer.failure.detail}`)
    const isAdmitted = answer?.allowed === true
    this.admitted.set(key, (this.admitted.get(key) ?? 0) + Number(isAdmitted))
    return isAdmitted
  }

  async #send(sender: number): Promise<void> {
    for (let turn = 0, present = 0; !this.#isStopped; turn++) {
      if (!(await this.check(`customer-${sender}-${present}`))) present++
      await this.check(`customer-${sender}-${turn % (present + 1)}`)
      await delay(PACE_MS)
    }
  }
}

test.for(['without', 'with'])(
  `a rolling upgrade from ${PREVIOUS_RELEASE} under load, and its rollback, %s data directories: no check fails, and no quota is given twice`,
  { timeout: 600_000 },
  async (disks, { skip }) => {
    const missing = releaseMissing()
    skip(missing !== undefined, missing)
    const cluster = await MixedCluster.start(['old', 'old', 'old'], RULES, disks === 'with', 0)
    onTestFinished(() => cluster.end())
    const { doors, names } = cluster
    const customers = new Customers(doors)
    onTestFinished(() => customers.stop())
    await delay(STEADY_MS)
    for (const version of ['new', 'old'] as const) {
      for (const [at, name] of names.entries()) {
        await cluster.replace(name, version, () => customers.sendTo(doors.toSpliced(at, 1)))
        customers.sendTo(doors)
        await cluster.agreeOnRing()
        await delay(STEADY_MS)
      }
    }
    await customers.stop()
    // Counts that were lost show now at the latest.
    for (const key of customers.admitted.keys())
      for (let tries = 0; tries <= QUOTA && (await customers.check(key)); ) tries++

    const { admitted, checks, failures } = customers
    const [least, most] = [Math.min(...admitted.values()), Math.max(...admitted.values())]
    console.log(
      `${disks} data directories: ${checks} checks, ${failures.length} failed; ${admitted.size} customers got ${least} to ${most} of ${QUOTA}/month`,
    )
    expect(failures).toEqual([])
    expect([...admitted].filter(([, tokens]) => tokens > QUOTA)).toEqual([])
    expect(most).toBe(QUOTA)
    expect(admitted.size).toBeGreaterThan(2 * names.length * SENDERS)
    expect(complaintsOf(cluster.lives.map(({ node }) => node))).toEqual([])
  },
)
