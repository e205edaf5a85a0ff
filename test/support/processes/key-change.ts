import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { outputOf } from '../../cli/command-output.ts'
import { fetchJson } from '../http/json-requests.ts'
import { PATIENCE_MS } from '../patience.ts'
import { seededFractions } from '../seeded-fractions.ts'
import { PATIENT_FORWARDS } from './late-owners.ts'
import { checkAt } from './node-requests.ts'
import { clusterOf, type RealCluster, reachedMembers } from './real-cluster.ts'
import { endNode, type RealNode, within } from './real-node.ts'

const random = seededFractions()

// What must last while the key of a cluster of real processes changes.

const [QUOTA, OWN_QUOTA] = [100_000, 500_000]
export const QUOTA_RULES = `version: 1
rules:
  - { name: quota, limits: [{ rate: ${QUOTA}/month }] }
`
export const HASHED_LIMITS = ['--limit-keys', 'hash']
/** For `Customers`. A settlement counts twice if its owner is late, as on a busy machine. */
export const EXACT_SUMS = [...HASHED_LIMITS, ...PATIENT_FORWARDS]
const CUSTOMERS = Array.from({ length: 12 }, (_, at) => `customer-${at}`)
const USED_BEFORE = 5_000
const PAUSE_MS = 10

/** Runs `weir`, which must succeed, and returns what it prints. */
export async function weir(...words: readonly string[]): Promise<string> {
  const [exit, ...lines] = await outputOf(...words)
  expect(exit, lines.join('\n')).toBe('ok')
  return lines.join('\n')
}

export function eventsOf({ log }: RealNode, event: string): string[] {
  return log.filter((line) => line.includes(`"event":"${event}"`))
}

/** Customers who use a monthly quota without a pause. The first one has a limit of its own. */
export class Customers {
  /** The nodes that get the checks. */
  nodes: readonly RealNode[]
  readonly #remaining: Map<string, number>
  readonly #reservations: { readonly key: string; readonly id: string }[] = []
  readonly #failures: unknown[] = []
  #checks = 0
  #isRunning = true
  #traffic: Promise<void> | undefined

  private constructor(nodes: readonly RealNode[], keys: readonly string[]) {
    this.nodes = nodes
    this.#remaining = new Map(keys.map((key, at) => [key, at === 0 ? OWN_QUOTA : QUOTA]))
  }

  static async start(nodes: readonly RealNode[], keys = CUSTOMERS): Promise<Customers> {
    const customers = new Customers(nodes, keys)
    const limits = [
      '--key',
      keys[0] ?? '',
      '--limits',
      `[{"rate":"${OWN_QUOTA}/month"}]`,
      '--wait-all',
    ]
    await weir('limits', 'set', '--rule', 'quota', ...limits, '--admin', nodes[0]?.admin ?? '')
    for (const key of keys) await customers.#check(key, USED_BEFORE)
    await customers.reserve()
    customers.#traffic = customers.#run()
    onTestFinished(() => customers.#stop())
    return customers
  }

  /** Opens a reservation of 100 tokens at each node. `expectExact` settles them with 40. */
  async reserve(): Promise<void> {
    const [key = ''] = this.#remaining.keys()
    for (const { url } of this.nodes) {
      const body = { rule: 'quota', key, cost: 100, forMs: 3_600_000 }
      const answer = await fetchJson<{ reservation: string }>(`${url}/v1/reserve`, body)
      expect(answer).toHaveProperty('reservation')
      this.#reservations.push({ key, id: answer.reservation })
      this.#count(key, 100)
    }
  }

  /** Sends no further checks to a node, and waits for one that it may have. */
  async avoid(node: RealNode): Promise<void> {
    this.nodes = this.nodes.filter((other) => other !== node)
    const checks = this.#checks
    await within(PATIENCE_MS, async () => this.#checks > checks + 1)
  }

  /** Ends the traffic. No check has failed, each reservation settles, and each node has the sums. */
  async expectExact(): Promise<void> {
    await this.#stop()
    expect(this.#failures).toEqual([])
    for (const [at, { key, id }] of this.#reservations.entries()) {
      const { url } = this.nodes[(at + 1) % this.nodes.length] as RealNode
      const answer = await fetchJson(`${url}/v1/settle`, { reservation: id, cost: 40 })
      expect(answer).not.toHaveProperty('code')
      this.#count(key, -60)
    }
    for (const node of this.nodes) {
      const remainingOf = async (key: string) =>
        [key, (await checkAt(node, { rule: 'quota', key, cost: 0 })).remaining] as const
      const read = () => Promise.all([...this.#remaining.keys()].map(remainingOf))
      await expect.poll(read, { interval: 250 }).toEqual([...this.#remaining])
    }
    console.info(
      `${this.#checks} checks, none failed; ${this.#reservations.length} reservations settled; ${this.#remaining.size} quotas exact at ${this.nodes.length} nodes`,
    )
  }

  async #run(): Promise<void> {
    while (this.#isRunning) {
      for (const key of this.#remaining.keys()) {
        await this.#check(key, 1)
        await delay(PAUSE_MS)
      }
    }
  }

  async #check(key: string, cost: number): Promise<void> {
    const node = this.nodes[Math.floor(random() * this.nodes.length)] as RealNode
    try {
      const answer = await checkAt(node, { rule: 'quota', key, cost })
      if (answer.allowed) this.#count(key, cost)
      else this.#failures.push(answer)
    } catch (error) {
      this.#failures.push(error)
    }
    this.#checks += 1
  }

  #count(key: string, tokens: number): void {
    this.#remaining.set(key, (this.#remaining.get(key) ?? 0) - tokens)
  }

  async #stop(): Promise<void> {
    this.#isRunning = false
    await this.#traffic
  }
}

/** Copies the present secret file, and returns the flags of a node that keeps this copy. */
export function keepSecret({ folder, secretFile }: RealCluster, name: string): string[] {
  copyFileSync(secretFile, join(folder, name))
  return ['--secret-file', join(folder, name)]
}

export const withCrlf = (text: string) => text.replaceAll('\n', '\r\n')

/** Saves the secret file in another way, and returns the flags of a node with this copy. */
export function saveSecretAs(
  { folder, secretFile }: RealCluster,
  name: string,
  convert: (text: string) => string,
): [flag: string, path: string] {
  writeFileSync(join(folder, name), convert(readFileSync(secretFile, 'utf8')))
  return ['--secret-file', join(folder, name)]
}

/** Takes tokens of `QUOTA_RULES`. */
export async function take(node: RealNode, key: string, cost: number): Promise<void> {
  expect(await checkAt(node, { rule: 'quota', key, cost })).toMatchObject({ allowed: true })
}

export async function expectUsed(node: RealNode, key: string, tokens: number): Promise<void> {
  const read = async () => (await checkAt(node, { rule: 'quota', key, cost: 0 })).remaining
  await expect.poll(read, { timeout: PATIENCE_MS, interval: 100 }).toBe(QUOTA - tokens)
}

/** Starts a node with these flags, which `member` must refuse. */
export async function expectRefused(
  cluster: RealCluster,
  member: RealNode,
  flags: readonly string[],
  program?: string,
): Promise<string> {
  const outsider = await cluster.launch('outsider', member.peer, flags, program)
  const warning = await within(PATIENCE_MS, async () => eventsOf(outsider, 'handshake_failed')[0])
  expect(eventsOf(outsider, 'link_up')).toEqual([])
  expect((await clusterOf(outsider)).members).toHaveLength(1)
  await endNode(outsider, 'SIGKILL')
  return warning
}

export const STEPS = ['add', 'use', 'remove']

export const hasNoLinks = async (node: RealNode) => reachedMembers(await clusterOf(node)) === 1
