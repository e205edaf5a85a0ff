import { LatencyHistogram } from '../../load/latency-histogram.ts'
import type { CheckAnswer, Fleet, Pod } from './fleet.ts'

/** What each rule has besides its limits. */
export const RULE_SETTINGS = {
  recommended: ['overshoot: 25%', 'on_partition: fair'],
  exact: [],
} as const
export type RuleSettings = keyof typeof RULE_SETTINGS

const LIMITS = {
  api: '{ rate: 10/s, burst: 10 }',
  plan: '{ rate: 100/month }',
  usual: '{ rate: 100/m }, { rate: 100000/month }',
}

export function rulesWith(settings: RuleSettings): string {
  const rules = Object.entries(LIMITS).map(([name, limits]) =>
    [`name: ${name}`, `limits: [${limits}]`, ...RULE_SETTINGS[settings]].join(', '),
  )
  return `version: 1\nrules:\n${rules.map((rule) => `  - { ${rule} }\n`).join('')}`
}

export const RULES = rulesWith('exact')
export const QUOTA = { customers: 200, used: 60, left: 40 }
const USUAL_CUSTOMERS = 20_000

/** What comes on top of the 100 checks/s that each fleet gets. */
export interface Load {
  /** Of all usual customers together. Each stays far below its limits. */
  readonly usualPerSecond: number
  /** Each uses 80 % of its limit, and stays with one pod for as long as that is ready. */
  readonly stickyCustomers: number
}

export const NO_MORE_LOAD: Load = { usualPerSecond: 0, stickyCustomers: 0 }

/** What customers have seen. A share of no answers is NaN. */
export interface Experience {
  readonly checks: number
  readonly failedPercent: number
  readonly inexactPercent: number
  /** Of the answers to each kind of customer that stays within its limit. */
  readonly refusedPercent: Readonly<Record<'honest' | 'usual' | 'sticky', number>>
  /** Of the answers to usual customers: the pod has asked another one. */
  readonly waitedPercent: number
  readonly p99Ms: number
}

/** Customers of one kind, and what they have seen. */
interface Group {
  readonly customers: number
  /** Of all of them together. */
  readonly perSecond: number
  readonly check: (turn: number) => Promise<CheckAnswer | undefined>
  readonly seen: { answers: number; refused: number; waited: number }
}

function groupOf(customers: number, perSecond: number, check: Group['check']): Group {
  return { customers, perSecond, check, seen: { answers: 0, refused: 0, waited: 0 } }
}

/** Honest customers use 80 % of their limit, greedy ones ask for 240 %, and each visitor comes once. */
function groupsOf(fleet: Fleet, { usualPerSecond, stickyCustomers }: Load) {
  const homes: (Pod | undefined)[] = []
  return {
    honest: groupOf(5, 40, (turn) => fleet.check('api', `honest-${turn % 5}`, 1)),
    greedy: groupOf(2, 48, (turn) => fleet.check('api', `greedy-${turn % 2}`, 1)),
    visitor: groupOf(1, 12.5, (turn) => fleet.check('api', `visitor-${Date.now()}-${turn}`, 1)),
    usual: groupOf(USUAL_CUSTOMERS, usualPerSecond, () =>
      fleet.check('usual', `customer-${Math.floor(Math.random() * USUAL_CUSTOMERS)}`, 1),
    ),
    sticky: groupOf(stickyCustomers, 8 * stickyCustomers, (turn) => {
      const index = turn % stickyCustomers
      homes[index] = fleet.ready.find((pod) => pod === homes[index]) ?? fleet.anyPod()
      return fleet.check('api', `sticky-${index}`, 1, homes[index])
    }),
  }
}

/**
 * Calls `send` at the rate of the group. A late timer makes up for at most one check of each customer,
 * so that a stall of this process pushes no customer over its limit.
 */
function pace({ customers, perSecond }: Group, send: (turn: number) => void): NodeJS.Timeout {
  let [turn, due, lastMs] = [0, 0.5, performance.now()]
  const sendDue = () => {
    const nowMs = performance.now()
    due = Math.min(customers + 1, due + ((nowMs - lastMs) * perSecond) / 1_000)
    lastMs = nowMs
    for (; due >= 1; due--) send(turn++)
  }
  return setInterval(sendDue, Math.ceil(1_000 / perSecond))
}

/** A replica decides when the owner has not answered. */
function hasWaited({ decidedBy, owner, node }: CheckAnswer): boolean {
  return decidedBy === 'owner' ? owner !== node : decidedBy === 'replica'
}

/** Sends the checks of all customers to ready pods, until `during` has ended. */
export async function sendChecks(
  fleet: Fleet,
  during: () => Promise<void>,
  load = NO_MORE_LOAD,
): Promise<Experience> {
  const counts = { sent: 0, failed: 0, inexact: 0 }
  const latencies = new LatencyHistogram()
  const open = new Set<Promise<void>>()
  const send = async ({ check, seen }: Group, turn: number) => {
    counts.sent += 1
    const startMs = performance.now()
    const answer = await check(turn)
    latencies.add(performance.now() - startMs)
    if (answer === undefined) {
      counts.failed += 1
      return
    }
    seen.answers += 1
    if (answer.consistency !== 'exact') counts.inexact += 1
    if (!answer.allowed) seen.refused += 1
    if (hasWaited(answer)) seen.waited += 1
  }
  const groups = groupsOf(fleet, load)
  const timers = Object.values(groups)
    .filter(({ perSecond }) => perSecond > 0)
    .map((group) =>
      pace(group, (turn) => {
        const sent: Promise<void> = send(group, turn).finally(() => open.delete(sent))
        open.add(sent)
      }),
    )
  try {
    await during()
  } finally {
    for (const timer of timers) clearInterval(timer)
    await Promise.all(open)
  }
  const { honest, usual, sticky } = groups
  const refused = ({ seen }: Group) => (100 * seen.refused) / seen.answers
  return {
    checks: counts.sent,
    failedPercent: (100 * counts.failed) / counts.sent,
    inexactPercent: (100 * counts.inexact) / counts.sent,
    refusedPercent: { honest: refused(honest), usual: refused(usual), sticky: refused(sticky) },
    waitedPercent: (100 * usual.seen.waited) / usual.seen.answers,
    p99Ms: latencies.percentile(0.99) / 1_000,
  }
}

/** New customers use a part of their monthly quota. Returns the keys whose checks have all passed. */
export async function useQuotas(
  fleet: Fleet,
  prefix: string,
  settings: RuleSettings = 'exact',
): Promise<string[]> {
  // With `overshoot`, a pod admits single tokens by itself. These counts must last, too.
  const costs = settings === 'exact' ? [QUOTA.used] : [QUOTA.used - 3, 1, 1, 1]
  const keys: string[] = []
  for (let index = 0; index < QUOTA.customers; index++) {
    const key = `${prefix}-${index}`
    const answers: (CheckAnswer | undefined)[] = []
    for (const cost of costs) answers.push(await fleet.check('plan', key, cost))
    if (answers.every((answer) => answer?.allowed)) keys.push(key)
  }
  return keys
}

export interface QuotaReading {
  /** The number that could be read. */
  readonly quotas: number
  /** They have more or less left than they should. */
  readonly wrongQuotas: number
  /** The most tokens of usage that one quota has lost. */
  readonly lostTokensMax: number
}

/** Reads the keys of `useQuotas`. */
export async function readQuotas(fleet: Fleet, keys: readonly string[]): Promise<QuotaReading> {
  const errors: number[] = []
  for (const key of keys) {
    const answer = await fleet.check('plan', key, 0)
    if (answer !== undefined) errors.push(answer.remaining - QUOTA.left)
  }
  return {
    quotas: errors.length,
    wrongQuotas: errors.filter((tokens) => tokens !== 0).length,
    lostTokensMax: Math.max(0, ...errors),
  }
}
