import { GrantEditor } from '../../../src/control/managed/grants/grant-editor.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import type { RuleAnswer, RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import type { LimitUsage } from '../../../src/rules/evaluation/usage.ts'
import type { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import { PLANS, planCheck } from '../../support/in-process/plans.ts'
import { type Customer, crossesMailShare, TIME_ZONE } from './customer.ts'

/** Checks of one customer that arrive at the same time, each at another node. */
export interface Order {
  readonly customer: Customer
  readonly cost: number
  readonly times: number
}

/** Sells plans with a cluster, and compares each answer with the sum of the customer. */
export class Application {
  readonly differences: string[] = []
  /** By the answers, and by the sums. Each names the customer, the period and the quota. */
  readonly mails = { sent: [] as string[], due: [] as string[] }
  readonly compared = { admitted: 0, refused: 0, read: 0, atOnce: 0 }
  /** Those with use that were compared, by customer and period. */
  readonly invoices = new Set<string>()
  readonly #cluster: MemoryCluster
  #asked = 0

  constructor(cluster: MemoryCluster) {
    this.#cluster = cluster
  }

  /** No period may end before all answers are there. */
  async send(orders: readonly Order[]): Promise<void> {
    const sentMs = Date.now()
    const results = orders.map(({ customer, cost, times }) => {
      const check = () => this.#nextNode().checks.check(checkOf(customer, cost))
      return Promise.all(Array.from({ length: times }, check))
    })
    const answers = await this.#cluster.until(Promise.all(results))
    for (const [at, order] of orders.entries())
      this.#judge(order, answers[at] as RuleAnswer[], sentMs)
  }

  /**
   * One check of each customer without `usage`, which `overshoot` can admit at once. Its verdict is not
   * judged, but the sums follow it. Returns how many were admitted at once.
   */
  async sendPlain(customers: readonly Customer[]): Promise<number> {
    for (const customer of customers) customer.renewUntil(Date.now())
    const results = customers.map((customer) =>
      this.#nextNode().checks.check({ ...checkOf(customer, 1), usage: false }),
    )
    const answers = (await this.#cluster.until(Promise.all(results))) as RuleAnswer[]
    for (const [at, customer] of customers.entries()) if (answers[at]?.allowed) customer.used += 1
    const atOnce = answers.filter(({ decidedBy }) => decidedBy === 'at_once').length
    this.compared.atOnce += atOnce
    return atOnce
  }

  /** The usage page and the last invoice of all customers, in one request. */
  async read(customers: readonly Customer[]): Promise<void> {
    const keys = customers.map((customer) => checkOf(customer, 0))
    const read = await this.#cluster.until(
      this.#nextNode().checks.usage({ rule: 'api', keys, includeBlocked: true }),
    )
    if ('code' in read) throw new Error(read.detail)
    for (const [at, customer] of customers.entries()) {
      customer.renewUntil(Date.now())
      this.#compare(customer, 'read', describeUsage(read[at]?.usage?.[1]), expectedUsage(customer))
      const { key, invoice } = customer
      this.#compare(
        customer,
        'invoice',
        JSON.stringify(read[at]?.usage?.[1]?.previous),
        JSON.stringify(invoice),
      )
      if (invoice.used > 0) this.invoices.add(`${key} ${invoice.end}`)
    }
    this.compared.read += read.length
  }

  /** Stores the plan and the date of a customer as limits of the key. */
  async store({ key, plan, since }: Customer): Promise<void> {
    const { rate, quota } = PLANS[plan]
    const limits = [rate, { rate: `${quota}/month`, timezone: TIME_ZONE }]
    const editor = new LimitEditor(this.#nextNode().control.limits)
    const entry = { rule: 'api', key, limits, billing_day: since }
    const edited = await this.#cluster.until(editor.set(entry, { author: '' }))
    if (edited.type === 'refused') throw new Error(edited.detail)
  }

  /** Gives extra tokens until the renewal. The call is repeated at another node, as after a timeout. */
  async grant(customer: Customer, id: string, amount: number): Promise<void> {
    const { key, plan, since, isStored } = customer
    customer.renewUntil(Date.now())
    customer.granted += amount
    const request = {
      id,
      rule: 'api',
      key,
      amount,
      ...(!isStored && { descriptors: { plan, since } }),
    }
    for (const { control, driver } of [this.#nextNode(), this.#nextNode()]) {
      const editor = new GrantEditor(control.limits, driver)
      const edited = await this.#cluster.until(editor.grant(request, { author: '' }))
      if (edited.type === 'refused') throw new Error(edited.detail)
    }
  }

  /** The checks are decided in any order, so the answers are compared as a set. */
  #judge({ customer, cost }: Order, answers: readonly RuleAnswer[], sentMs: number): void {
    customer.renewUntil(sentMs)
    const { key, limit: quota, renewsMs } = customer
    const expected = answers.map(() => {
      const isAllowed = customer.used + cost <= quota
      this.compared[isAllowed ? 'admitted' : 'refused'] += 1
      if (!isAllowed) return `over_limit ${expectedUsage(customer)}`
      customer.used += cost
      if (crossesMailShare(customer.used, cost, quota))
        this.mails.due.push(`${key} ${new Date(renewsMs).toISOString()} ${quota}`)
      return `under_limit ${expectedUsage(customer)}`
    })
    const actual = answers.map(({ reason, usage }) => `${reason} ${describeUsage(usage?.[1])}`)
    this.#compare(customer, `cost ${cost}`, actual.sort().join('; '), expected.sort().join('; '))
    for (const { allowed, usage, retryAfterMs } of answers) {
      const { used = 0, limit = 0, renews } = usage?.[1] ?? {}
      if (allowed && crossesMailShare(used, cost, limit))
        this.mails.sent.push(`${key} ${renews} ${limit}`)
      const [leastMs, mostMs] = allowed ? [0, 0] : [renewsMs - Date.now(), renewsMs - sentMs]
      if (retryAfterMs < leastMs || retryAfterMs > mostMs)
        this.#compare(customer, 'retryAfterMs', `${retryAfterMs}`, `${leastMs} to ${mostMs}`)
    }
  }

  #compare(customer: Customer, what: string, actual: string, expected: string): void {
    if (actual === expected) return
    const { key, plan, since, isStored } = customer
    const who = `${key} (${isStored ? 'stored ' : ''}${plan} since ${since})`
    this.differences.push(
      `${new Date().toISOString()} ${who}, ${what}: ${actual}, expected ${expected}`,
    )
  }

  #nextNode() {
    return this.#cluster.node(this.#asked++ % this.#cluster.nodes.length)
  }
}

function checkOf({ key, plan, since, isStored }: Customer, cost: number): RuleCheck {
  return isStored ? planCheck(key, 'free', undefined, cost) : planCheck(key, plan, since, cost)
}

function describeUsage(usage: LimitUsage | undefined): string {
  if (usage === undefined) return 'no usage'
  const { used, limit, remaining, renews, assumed } = usage
  return `${used} of ${limit}, ${remaining} left until ${renews}${assumed ? ' (assumed)' : ''}`
}

function expectedUsage({ used, limit, renewsMs }: Customer): string {
  return `${used} of ${limit}, ${Math.max(0, limit - used)} left until ${new Date(renewsMs).toISOString()}`
}
