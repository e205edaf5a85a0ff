import { setImmediate } from 'node:timers/promises'
import { createNode, type WeirNode } from '../../src/index.ts'
import { serveJobs } from '../harness/job-process.ts'
import { keyText, RULE } from '../load/workload.ts'

// Checks of customers with a monthly quota, through the library. Needs `--expose-gc`.
//
// As in `decide.ts`, times are of the processor, and the texts of a block of checks are written just
// before it, as they would come out of requests.

/** The same for all jobs of a process. */
export interface Customers {
  readonly count: number
  readonly timezone: string
  /** `none`: the rule has no billing day. */
  readonly dates: 'none' | 'one' | 'different'
  /** Whether each key has limits with its date, which its checks then do not contain. */
  readonly areStored: boolean
}

export interface CustomersJob {
  readonly customers: Customers
  readonly durationMs: number
  readonly usage: boolean
}

export interface CustomersResult {
  readonly nsPerCheck: number
  /** Heap and array buffers after each customer's first check, without those of an empty node. */
  readonly bytesPerKey: number
}

const BLOCK = 2_000
const NS_PER_US = 1_000
const FIRST_DATE_MS = Date.parse('2020-01-01T00:00:00Z')
/** 100,000 customers have subscribed within five years, at all times of the day. */
const DATE_STEP_MS = 1_571_000

class Bench {
  bytesPerKey = 0
  readonly #customers: Customers
  readonly #keys: Texts
  readonly #dates: Texts
  #node: WeirNode | undefined
  #draw = 1

  constructor(customers: Customers) {
    const stepMs = customers.dates === 'different' ? DATE_STEP_MS : 0
    this.#customers = customers
    this.#keys = new Texts(customers.count, keyText)
    this.#dates = new Texts(customers.count, (number) =>
      new Date(FIRST_DATE_MS + number * stepMs).toISOString().replace('.000', ''),
    )
  }

  /** The first node loads the code. A node that counts nothing has all memory that is not that of keys. */
  async start(): Promise<void> {
    const { count } = this.#customers
    await (await this.#filledNode(BLOCK)).close()
    const rules = [{ name: RULE, limits: 'unlimited' }]
    const withoutNode = await usedBytes()
    const empty = await createNode({ rules, keysMax: count })
    const withEmptyNode = await usedBytes()
    this.#node = await this.#filledNode(count)
    const bytes = (await usedBytes()) - withEmptyNode
    this.bytesPerKey = (bytes - (withEmptyNode - withoutNode)) / count
    await empty.close()
  }

  async nsPerCheck({ durationMs, usage }: CustomersJob): Promise<number> {
    const endMs = performance.now() + durationMs
    let [checks, us] = [0, 0]
    while (performance.now() < endMs) {
      const requests = Array.from({ length: BLOCK }, () => this.#request(this.#someone(), usage))
      const start = process.cpuUsage()
      for (const request of requests) await admit(this.#node as WeirNode, request)
      const { user, system } = process.cpuUsage(start)
      us += user + system
      checks += BLOCK
      await setImmediate()
    }
    return (us * NS_PER_US) / checks
  }

  async #filledNode(count: number): Promise<WeirNode> {
    const { timezone, dates, areStored } = this.#customers
    const limitsOf = (quota: number) => [{ rate: `${quota}/month`, timezone }]
    const billing = dates !== 'none' && { billing_day: '{descriptor.since}' }
    const rules = [{ name: RULE, limits: limitsOf(1_000), ...billing }]
    const node = await createNode({ rules, keysMax: count })
    if (areStored) {
      const lines = Array.from({ length: count }, (_, number) => {
        const [key, since] = [this.#keys.at(number), this.#dates.at(number)]
        return JSON.stringify({ rule: RULE, key, limits: limitsOf(2_000), billing_day: since })
      })
      const url = '/api/v1/rate-limits/import'
      const { body } = await node.admin.inject({ method: 'POST', url, body: lines.join('\n') })
      if (!body.includes(`"stored":${count},`)) throw new Error(`the import has failed: ${body}`)
    }
    for (let number = 0; number < count; number++) await admit(node, this.#request(number, false))
    return node
  }

  #someone(): number {
    // Numerical Recipes' generator: the next of all 2^32.
    this.#draw = (Math.imul(this.#draw, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((this.#draw / 2 ** 32) * this.#customers.count)
  }

  #request(number: number, usage: boolean): Request {
    const { dates, areStored } = this.#customers
    const descriptors =
      dates === 'none' || areStored ? undefined : { since: this.#dates.at(number) }
    return { rule: RULE, key: this.#keys.at(number), descriptors, usage }
  }
}

type Request = Parameters<WeirNode['check']>[0]

async function admit(node: WeirNode, request: Request): Promise<void> {
  if (!(await node.check(request)).allowed) throw new Error('a check was not allowed')
}

/** Texts of equal length. Each read gives a new, flat string, as a parser makes it. */
class Texts {
  readonly #bytes: Buffer
  readonly #length: number

  constructor(count: number, textOf: (number: number) => string) {
    this.#bytes = Buffer.from(Array.from({ length: count }, (_, at) => textOf(at)).join(''))
    this.#length = textOf(0).length
  }

  at(number: number): string {
    return this.#bytes.toString('latin1', number * this.#length, (number + 1) * this.#length)
  }
}

async function usedBytes(): Promise<number> {
  if (gc === undefined) throw new Error('run me with --expose-gc')
  await setImmediate()
  // Twice: array buffers are given back after the collection that finds them.
  gc()
  gc()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

let bench: Bench | undefined

serveJobs(async (job: CustomersJob): Promise<CustomersResult> => {
  if (bench === undefined) {
    bench = new Bench(job.customers)
    await bench.start()
  }
  return { nsPerCheck: await bench.nsPerCheck(job), bytesPerKey: bench.bytesPerKey }
})
