import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { OnPartition } from '../../../src/core/limiter/policy.ts'
import type { NodeStatus } from '../../../src/runtime/node-api.ts'
import { fetchJson, sendJson } from '../http/json-requests.ts'
import { PATIENCE_MS } from '../patience.ts'
import type { LastingCluster } from '../processes/lasting-cluster.ts'
import { type RealNode, within } from '../processes/real-node.ts'
import { changeLimit } from './limit-changes.ts'
import { startRollout } from './rollouts.ts'

/** Where the limits of a customer can change. */
export const LIMIT_SOURCES = [
  ...['rule', 'override', 'tier', 'run-time-rule', 'run-time-key', 'run-time-tier'],
  ...['command', 'rollout', 'request'],
] as const

/** Limits of a rules file. */
type Limits = readonly object[]

/** A rule with customers whose limits change. */
export interface ChangingRule {
  readonly name: string
  readonly source: string
  readonly before: Limits
  readonly after: Limits
  /** Default: `fair`. */
  readonly onPartition?: OnPartition
}

/** A rule with a slow limit, for `RealCluster.nextGossipOf`. */
export const MARKER = 'marker'

/** A rollout selects one key of ten, and certainly one of so many. */
const CANDIDATES = 150

const run = promisify(execFile)

/** Customers of several rules, whose limits change at the same time, each in its own way. */
export class ChangingLimits {
  readonly #cluster: LastingCluster
  readonly #rules: readonly ChangingRule[]
  readonly #keys: readonly string[]
  #isChanged = false
  /** Limits at run time and rollouts, by rule and key. */
  readonly #ids = new Map<string, string>()
  /** The keys of which a rollout selects one, and that one, by rule and customer. */
  readonly #candidates = new Map<string, readonly string[]>()
  readonly #selected = new Map<string, string>()
  #asked = 0

  constructor(cluster: LastingCluster, rules: readonly ChangingRule[], keys: readonly string[]) {
    this.#cluster = cluster
    this.#rules = rules
    this.#keys = keys
  }

  /** The rules file before or after the change. */
  fileWith(isChanged: boolean): string {
    const limitsOf = ({ source, before, after }: ChangingRule) => {
      return isChanged && ['rule', 'tier'].includes(source) ? after : before
    }
    const hasTier = ({ source }: ChangingRule) => source.endsWith('tier')
    const tiers = this.#rules.filter(hasTier).map((rule) => {
      return [rule.name, { limits: limitsOf(rule) }] as const
    })
    const rules = this.#rules.map((rule) => ({
      name: rule.name,
      ...(hasTier(rule)
        ? { tier: '{descriptor.plan}', tier_default: rule.name }
        : { limits: limitsOf(rule) }),
      limits_from_request: rule.source === 'request',
      on_partition: rule.onPartition,
    }))
    const overrides = this.#rules
      .filter(({ source }) => isChanged && source === 'override')
      .flatMap(({ name, after }) => this.#keys.map((key) => ({ rule: name, key, limits: after })))
    return JSON.stringify({
      version: 1,
      tiers: Object.fromEntries(tiers),
      rules: [...rules, { name: MARKER, limits: [{ rate: '1000/d' }] }],
      overrides,
    })
  }

  /** Gives all customers their other limits. */
  async change(): Promise<void> {
    await Promise.all([this.#changeFile(true), this.changeAtRunTime()])
  }

  /** The same without those in the file. */
  async changeAtRunTime(): Promise<void> {
    this.#isChanged = true
    await this.#forEachCustomer((rule, key) => this.#changeCustomer(rule, key))
  }

  /** Gives all customers their former limits again. */
  async takeBack(): Promise<void> {
    this.#isChanged = false
    const restored = this.#forEachCustomer((rule, key) => this.#restoreCustomer(rule, key))
    await Promise.all([this.#changeFile(false), restored])
  }

  /** Takes tokens at the owner of the key, which is never late then. */
  async take(rule: ChangingRule, key: string, cost: number): Promise<Answer> {
    const { owner } = await this.look(rule, key)
    return this.takeAt(this.#cluster.named(owner), rule, key, cost)
  }

  /**
   * Asks one node after the other, until the owner of the key answers. A node that decides for a late
   * owner only knows its share of the limit.
   */
  look(rule: ChangingRule, key: string): Promise<Answer> {
    return within(PATIENCE_MS, async () => {
      const answer = await this.takeAt(this.#nextNode, rule, key, 0)
      return answer.decidedBy === 'owner' && answer
    })
  }

  /** Asks one node, which may have to decide for the owner. */
  async takeAt(node: RealNode, rule: ChangingRule, key: string, cost: number): Promise<Answer> {
    const limits = rule.source === 'request' && this.#isChanged ? { limits: rule.after } : {}
    const check = (name: string) => ({ rule: rule.name, key: name, cost, ...limits })
    const selected = this.#selected.get(`${rule.name} ${key}`)
    if (rule.source !== 'rollout' || selected !== undefined) {
      return this.#post<Answer>(node, check(selected ?? key))
    }
    const checks = (await this.#rolloutKeys(rule, key)).map(check)
    const { answers } = await this.#post<{ readonly answers: Answer[] }>(node, { checks })
    return answers[0] as Answer
  }

  get #nextNode(): RealNode {
    const { live } = this.#cluster
    return live[this.#asked++ % live.length] as RealNode
  }

  async #changeFile(isChanged: boolean): Promise<void> {
    const isInFile = ({ source }: ChangingRule) => ['rule', 'override', 'tier'].includes(source)
    if (this.#rules.some(isInFile)) await this.#cluster.changeRules(this.fileWith(isChanged))
  }

  async #forEachCustomer(visit: (rule: ChangingRule, key: string) => Promise<void>): Promise<void> {
    await Promise.all(this.#rules.flatMap((rule) => this.#keys.map((key) => visit(rule, key))))
  }

  async #changeCustomer({ name, source, after }: ChangingRule, key: string): Promise<void> {
    const [node] = this.#cluster.live as [RealNode]
    const isFirst = key === this.#keys[0]
    if (source === 'command' && isFirst) {
      const limits = JSON.stringify(after)
      await weirLimits(node, 'set', '--rule', name, '--key', '*', '--limits', limits, '--wait-all')
      await this.#haveSameRules()
    } else if (source === 'run-time-key') {
      await this.#set(node, name, key, { rule: name, key, limits: after })
    } else if (source === 'run-time-rule' && isFirst) {
      await this.#set(node, name, key, { rule: name, limits: after })
    } else if (source === 'run-time-tier' && isFirst) {
      await this.#set(node, name, key, { tier: name, limits: after })
    } else if (source === 'rollout' && isFirst) {
      const { id } = await startRollout(node, { rule: name, limits: after, observe: '1h' })
      this.#ids.set(`${name} ${key}`, id)
      await this.#selectKeys(name)
    }
  }

  /** Limits for patterns give a node new rules, shortly after it has stored them. */
  async #haveSameRules(): Promise<void> {
    await within(PATIENCE_MS, async () => {
      const versions = this.#cluster.live.map(async ({ admin }) => {
        return (await fetchJson<NodeStatus>(`${admin}/api/v1/status`)).rules.version
      })
      return new Set(await Promise.all(versions)).size === 1
    })
  }

  async #set(node: RealNode, rule: string, key: string, change: object): Promise<void> {
    const { id, missing } = await changeLimit(node, 'POST', '?wait=all', change)
    if (missing?.length !== 0) throw new Error(`${JSON.stringify(change)} is not on all nodes`)
    this.#ids.set(`${rule} ${key}`, id)
  }

  async #restoreCustomer({ name, source }: ChangingRule, key: string): Promise<void> {
    const [node] = this.#cluster.live as [RealNode]
    const id = this.#ids.get(`${name} ${key}`)
    if (source === 'command' && key === this.#keys[0]) {
      await weirLimits(node, 'rm', '--rule', name, '--key', '*', '--wait-all')
      await this.#haveSameRules()
    } else if (id !== undefined && source === 'rollout') {
      await fetch(`${node.admin}/api/v1/rollouts/${id}/abort`, { method: 'POST' })
    } else if (id !== undefined) await changeLimit(node, 'DELETE', `/${id}?wait=all`)
  }

  /** Finds a key with the new limits for each customer, when all nodes know the rollout. */
  async #selectKeys(name: string): Promise<void> {
    const rule = this.#rules.find((candidate) => candidate.name === name) as ChangingRule
    const newCounts = rule.after.map(countOf)
    for (const customer of this.#keys) {
      const keys = await this.#rolloutKeys(rule, customer)
      const checks = keys.map((key) => ({ rule: name, key, cost: 0 }))
      await within(PATIENCE_MS, async () => {
        const selected = await Promise.all(
          this.#cluster.live.map(async (node) => {
            const { answers } = await this.#post<{ readonly answers: Answer[] }>(node, { checks })
            // The other keys may differ too: an answer shows the limit with the fewest tokens left.
            return keys[answers.findIndex(({ limit }) => newCounts.includes(limit))]
          }),
        )
        const [key] = selected
        if (key !== undefined) this.#selected.set(`${name} ${customer}`, key)
        return selected.every((one) => one !== undefined && one === key)
      })
    }
  }

  /** Keys of a customer with the same owner. The rollout will select one of them. */
  async #rolloutKeys({ name }: ChangingRule, customer: string): Promise<readonly string[]> {
    const known = this.#candidates.get(`${name} ${customer}`)
    if (known !== undefined) return known
    const keys = Array.from({ length: 3 * CANDIDATES }, (_, number) => `${customer}-${number}`)
    const checks = keys.map((key) => ({ rule: name, key, cost: 0 }))
    const { answers } = await this.#post<{ readonly answers: Answer[] }>(this.#nextNode, { checks })
    const candidates = keys.filter((_, at) => answers[at]?.owner === answers[0]?.owner)
    this.#candidates.set(`${name} ${customer}`, candidates)
    return candidates
  }

  /** Asks a node, as soon as it is not overloaded. */
  async #post<T>({ url }: RealNode, body: object): Promise<T> {
    const response = await within(PATIENCE_MS, async () => {
      const reply = await sendJson(`${url}/v1/check`, body)
      return reply.status !== 503 && reply
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`${JSON.stringify(body)}: ${text}`)
    return JSON.parse(text) as T
  }
}

function weirLimits({ admin }: RealNode, ...words: readonly string[]): Promise<unknown> {
  return run(process.execPath, [WEIR_COMMAND, 'limits', ...words, '--admin', admin])
}

function countOf({
  rate = '',
  count,
}: {
  readonly rate?: string
  readonly count?: number
}): number {
  return count ?? Number.parseInt(rate, 10)
}
