import { setTimeout as delay } from 'node:timers/promises'
import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { NAMES, type TimedAnswer, type TwoRegions } from './two-regions.ts'

/** Too slow for automatic leases, so that only parts save forwards. */
export const LIMIT = { rate: { count: 100, periodMs: 1_000 }, burst: 100 }
export const RATE = { tokensPerMs: LIMIT.rate.count / LIMIT.rate.periodMs, burst: LIMIT.burst }
const LIMITS = `[{ rate: ${LIMIT.rate.count}/s, burst: ${LIMIT.burst} }]`
export const RULES = `version: 1
rules:
  - { name: lease, regions: lease, on_partition: share, limits: ${LIMITS} }
  - { name: owner, regions: owner, limits: ${LIMITS} }
`
export const ROUND_TRIP_MS = 80

/** Owners issue no parts for `ALLOTMENT_MS` after a change of the ring. Nodes compile meanwhile. */
export async function warmUp(cluster: TwoRegions): Promise<void> {
  const forMs = ALLOTMENT_MS + GOSSIP_INTERVAL_MS
  await offer(cluster, { rule: 'owner', keys: 50, perSecond: 400, forMs })
}

interface Offer {
  readonly rule: string
  readonly keys: number
  /** Checks at all nodes together. */
  readonly perSecond: number
  readonly forMs: number
}

/** Sends checks by the clock. */
export async function offer(cluster: TwoRegions, load: Offer): Promise<TimedAnswer[]> {
  const answers: Promise<TimedAnswer>[] = []
  const startMs = performance.now()
  for (let sent = 0; sent < (load.perSecond * load.forMs) / 1_000; sent++) {
    const waitMs = startMs + (1_000 * sent) / load.perSecond - performance.now()
    if (waitMs > 0) await delay(waitMs)
    answers.push(send(cluster, load, sent))
  }
  return Promise.all(answers)
}

/** Sends each check after the answer to the last one, so that none waits in a queue. */
export async function oneByOne(cluster: TwoRegions, load: Omit<Offer, 'perSecond'>) {
  const answers: TimedAnswer[] = []
  const endMs = performance.now() + load.forMs
  while (performance.now() < endMs) answers.push(await send(cluster, load, answers.length))
  return answers
}

/** Each key goes to all nodes in turn. */
function send(cluster: TwoRegions, { rule, keys }: Pick<Offer, 'rule' | 'keys'>, number: number) {
  const key = number % keys
  const name = NAMES[(key + Math.floor(number / keys)) % NAMES.length] as string
  return cluster.check(name, rule, `key-${key}`)
}

/** The admitted checks of one key, divided by what its limit allows in their time. */
export function usedShare(answers: readonly TimedAnswer[]): number {
  const endMs = Math.max(...answers.map(({ doneMs }) => doneMs))
  const spanMs = endMs - (answers[0] as TimedAnswer).sentMs
  return answers.filter(({ allowed }) => allowed).length / (RATE.burst + RATE.tokensPerMs * spanMs)
}
