import { setTimeout as delay } from 'node:timers/promises'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { EnvironmentName } from '../../chaos/environment.ts'
import type { LastingCluster } from '../processes/lasting-cluster.ts'
import type { RealNode } from '../processes/real-node.ts'
import { ChangingLimits, type ChangingRule, LIMIT_SOURCES } from './limit-sources.ts'

// Customers whose limits change, on real nodes.

export const ALGORITHMS = [
  ...['bucket', 'leaky', 'sliding', 'aligned', 'first-hit', 'calendar', 'concurrency'],
] as const

/** A limit for a rules file. `d` is a time that does not end during a test. */
export function limitOf(algorithm: string, count: number, period: string): object {
  const rate = `${count}/${period}`
  switch (algorithm) {
    case 'leaky':
      return { rate, algorithm: 'leaky-bucket' }
    case 'sliding':
      return { rate, algorithm: 'sliding-window' }
    case 'aligned':
      return { rate: period === 'd' ? `${count}/30d` : rate, algorithm: 'fixed-window' }
    case 'first-hit':
      return { rate, algorithm: 'fixed-window', opens: 'first-hit' }
    case 'calendar':
      return { rate: period === 'd' ? `${count}/year` : `${count}/minute` }
    case 'concurrency':
      return { algorithm: 'concurrency', count, expires: period === 'd' ? '1d' : period }
    default:
      return { rate }
  }
}

/** The only customer of a rule, unless it has several. */
export const CUSTOMER = 'ada'

export interface Variant {
  readonly source: string
  readonly algorithm: string
}

type Change = Pick<ChangingRule, 'before' | 'after'>

/** 5/s and 20 for the day, which 50/s replaces for a while. */
export function temporaryLimits({ algorithm }: Variant): Change {
  return {
    before: [{ rate: '5/s' }, limitOf(algorithm, 20, 'd')],
    after: [{ rate: '50/s' }],
  }
}

export function halvedLimits({ algorithm }: Variant): Change {
  return { before: [limitOf(algorithm, 100, 'd')], after: [limitOf(algorithm, 50, 'd')] }
}

/** Each source of limits with a bucket, and each other algorithm with two sources. */
export const MAIN_VARIANTS: readonly Variant[] = [
  ...LIMIT_SOURCES.map((source) => ({ source, algorithm: 'bucket' })),
  ...ALGORITHMS.slice(1).flatMap((algorithm) => [
    { source: 'rule', algorithm },
    { source: 'run-time-key', algorithm },
  ]),
]

export function nameOf({ source, algorithm }: Variant): string {
  return `${source}-${algorithm}`
}

/** Starts nodes with one rule for each variant. */
export async function startCustomers<T extends Variant>(
  cluster: LastingCluster,
  variants: readonly T[],
  limits: (variant: T) => Omit<ChangingRule, 'name' | 'source'>,
  keys: readonly string[] = [CUSTOMER],
  environment: EnvironmentName = 'loopback',
): Promise<readonly [ChangingLimits, Answers]> {
  const rules = variants.map((variant) => {
    return { name: nameOf(variant), source: variant.source, ...limits(variant) }
  })
  const customers = new ChangingLimits(cluster, rules, keys)
  await cluster.open(customers.fileWith(false), environment)
  return [customers, new Answers(customers, rules)]
}

/** What each customer was answered, by rule and key. */
export class Answers {
  readonly #customers: ChangingLimits
  readonly #rules: readonly ChangingRule[]
  readonly #seen = new Map<string, Answer[]>()

  constructor(customers: ChangingLimits, rules: readonly ChangingRule[]) {
    this.#customers = customers
    this.#rules = rules
  }

  of(variant: Variant, key = CUSTOMER): readonly Answer[] {
    return this.#seen.get(`${nameOf(variant)} ${key}`) ?? []
  }

  /** One customer of each rule takes tokens at a node, whatever that knows of other nodes. */
  async takeAt(node: RealNode, cost: number): Promise<void> {
    const asked = this.#rules.map(async (rule) => {
      const answer = await this.#customers.takeAt(node, rule, CUSTOMER, cost)
      if (!answer.allowed) throw new Error(`${rule.name}: ${JSON.stringify(answer)}`)
    })
    await Promise.all(asked)
  }

  /** One customer of each rule takes tokens, or only looks if there is no cost. */
  async add(cost: number, key = CUSTOMER): Promise<void> {
    const customers = this.#customers
    await Promise.all(
      this.#rules.map(async (rule) => {
        const asked = cost === 0 ? customers.look(rule, key) : customers.take(rule, key, cost)
        const [name, answer] = [`${rule.name} ${key}`, await asked]
        this.#seen.set(name, [...(this.#seen.get(name) ?? []), answer])
      }),
    )
  }
}

/** What happens to the nodes at some time. */
export type Incident = () => Promise<void>
const nothing: Incident = async () => undefined

/**
 * Customers use 29 of 30 tokens and get a smaller limit. Adds the answers to that use, and to a check
 * for one token after each of the pauses.
 */
export async function getSmallerLimit(
  customers: ChangingLimits,
  answers: Answers,
  pausesMs: readonly number[],
  beforePause: (pause: number) => Promise<void> = nothing,
): Promise<void> {
  await answers.add(29)
  await customers.change()
  for (const [pause, pauseMs] of pausesMs.entries()) {
    await beforePause(pause)
    await delay(pauseMs)
    await answers.add(1)
  }
}

/** A customer of a rule with 5/s and 20/d, who gets 50/s for a while. */
export interface TemporaryUse {
  readonly key: string
  /** Tokens that are taken one second after the other. The limit changes right after the last. */
  readonly before: readonly number[]
  /** Tokens that are taken with 50/s: a second before it is taken back, and right before. */
  readonly during: readonly [number, number]
  /** Tokens of the 20 that are left. */
  readonly left: number
}

export const TEMPORARY_USES: readonly TemporaryUse[] = [
  { key: 'busy-20-10', before: [5, 5, 5, 0, 5], during: [0, 10], left: 0 },
  { key: 'idle-20-10', before: [5, 5, 5, 5, 0], during: [10, 0], left: 0 },
  { key: 'busy-15-10', before: [5, 5, 0, 0, 5], during: [0, 10], left: 0 },
  { key: 'idle-15-10', before: [5, 5, 5, 0, 0], during: [10, 0], left: 0 },
  { key: 'busy-14-3', before: [5, 5, 0, 0, 4], during: [0, 3], left: 3 },
  { key: 'idle-14-3', before: [5, 5, 4, 0, 0], during: [3, 0], left: 3 },
]

/** What a customer sees: the last use of 50/s, and when that is taken back. See `getTemporaryLimit`. */
export function answersTo({ left }: TemporaryUse): readonly Partial<Answer>[] {
  return [
    { allowed: true, limit: 50 },
    { limit: 20, remaining: left },
    { allowed: left > 0, limit: 20, remaining: 0 },
    { allowed: false, limit: 20, remaining: 0 },
  ]
}

/** The time in which a key with 5/s is free again, and one slice of 128 ms. */
const FREE_MS = 1_150

/** When something happens to the nodes. */
export interface Incidents {
  readonly changed?: Incident
  readonly used?: Incident
  readonly takenBack?: Incident
}

/**
 * Customers use the limits 5/s and 20/d, and then 50/s. The last answers are those to the use with
 * 50/s, and when that is taken back, to a look, a check for all that is left, and one for one more.
 */
export async function getTemporaryLimit(
  customers: ChangingLimits,
  answers: Answers,
  { changed = nothing, used = nothing, takenBack = nothing }: Incidents = {},
): Promise<void> {
  const useAll = (costOf: (use: TemporaryUse) => number) => {
    const uses = TEMPORARY_USES.filter((use) => costOf(use) > 0)
    return Promise.all(uses.map((use) => answers.add(costOf(use), use.key)))
  }
  for (const second of [0, 1, 2, 3, 4]) {
    if (second > 0) await delay(FREE_MS)
    await useAll(({ before }) => before[second] ?? 0)
  }
  await customers.change()
  await changed()
  await delay(FREE_MS)
  await useAll(({ during }) => during[0])
  await delay(FREE_MS)
  await useAll(({ during }) => during[1])
  await used()
  await customers.takeBack()
  await takenBack()
  await delay(FREE_MS)
  await Promise.all(TEMPORARY_USES.map(({ key }) => answers.add(0, key)))
  await useAll(({ left }) => Math.max(1, left))
  await useAll(() => 1)
}

/** What a customer sees: see `useAroundRestart`. */
export const ANSWERS_AROUND_RESTART: readonly Partial<Answer>[] = [
  { allowed: true, limit: 100, remaining: 96 },
  { allowed: true, limit: 50, remaining: 43 },
  { limit: 50, remaining: 43 },
  { allowed: true, limit: 50, remaining: 0 },
  { allowed: false, limit: 50, remaining: 0 },
]

/**
 * Customers use 7 tokens, 3 of them after the limit has changed from 100 to 50. All nodes restart.
 * Adds the answers to both uses, to a look after the restart, and to checks for 43 and for 1.
 */
export async function useAroundRestart(
  customers: ChangingLimits,
  answers: Answers,
  restart: Incident,
): Promise<void> {
  await answers.add(4)
  await customers.change()
  await answers.add(3)
  await restart()
  for (const cost of [0, 43, 1]) await answers.add(cost)
}

/** After a split, all nodes have the same limits in 6 s, and the same counts in 10 s. */
const HEALED_MS = 11_000

/**
 * Customers use 14 of 20 tokens, and then 3 with 50/s, while one node is cut off. Adds the answers
 * when that is over and 50/s is taken back: to a look, and to checks for 3 and for 1.
 */
export async function useDuringSplit(
  cluster: LastingCluster,
  customers: ChangingLimits,
  answers: Answers,
): Promise<void> {
  for (const cost of [5, 5, 4]) {
    await answers.add(cost)
    await delay(FREE_MS)
  }
  await customers.change()
  await cluster.cutOffFirst()
  try {
    await answers.takeAt(cluster.named('n2'), 3)
  } finally {
    await cluster.mend()
  }
  await delay(HEALED_MS)
  await customers.takeBack()
  await delay(FREE_MS)
  for (const cost of [0, 3, 1]) await answers.add(cost)
}
