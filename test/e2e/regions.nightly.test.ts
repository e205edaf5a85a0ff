import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { interleave, median } from '../../bench/results/interleave.ts'
import { allotmentsOvershoot, overshootBound } from '../../cluster/partition/partition-policy.ts'
import { ALLOTMENT_MS, GOSSIP_INTERVAL_MS } from '../../cluster/resource-limits.ts'
import { overshootOf } from '../../sim/checkers/model/overshoot.ts'
import { missingForLongLink } from '../support/regions/long-link.ts'
import { GROUPS, NAMES, type TimedAnswer, TwoRegions } from '../support/regions/two-regions.ts'

// Six real nodes in two regions. Select a test with `-t` and its first word.

/** Too slow for automatic leases, so that only parts save forwards. */
const LIMIT = { rate: { count: 100, periodMs: 1_000 }, burst: 100 }
const RATE = { tokensPerMs: LIMIT.rate.count / LIMIT.rate.periodMs, burst: LIMIT.burst }
const LIMITS = `[{ rate: ${LIMIT.rate.count}/s, burst: ${LIMIT.burst} }]`
const RULES = `version: 1
rules:
  - { name: lease, regions: lease, limits: ${LIMITS} }
  - { name: owner, regions: owner, limits: ${LIMITS} }
`
const ROUND_TRIP_MS = 80
const CUT_MS = 30_000

let missing: string | undefined
beforeAll(() => {
  missing = missingForLongLink()
})
beforeEach(({ skip }) => {
  if (missing !== undefined) skip(missing)
})

const clusters: TwoRegions[] = []
afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.stop()
})

test('latency: a check with parts takes at most 1.5 times as long as in one place', async () => {
  const [near, far] = [await start(0), await start(ROUND_TRIP_MS)]
  await warmUp(far)
  const load = { keys: 100, perSecond: 200 }
  // The first check of a key in a region asks for its part.
  await offer(far, { ...load, rule: 'lease', forMs: 3_000 })
  const turns = await interleave(
    { rounds: 10, roundMs: 500, warmUpMs: 6_000 },
    {
      near: (forMs) => oneByOne(near, { ...load, rule: 'owner', forMs }),
      lease: (forMs) => oneByOne(far, { ...load, rule: 'lease', forMs }),
    },
  )
  const [nearMs, leaseMs] = [medianMs(turns.near.flat()), medianMs(turns.lease.flat())]
  const owner = await offer(far, { ...load, rule: 'owner', forMs: 3_000 })
  const waited = owner.filter(hasWaited)
  console.log(
    `median in one place ${nearMs.toFixed(2)} ms; regions: lease ${leaseMs.toFixed(2)} ms`,
    `(${(leaseMs / nearMs).toFixed(2)} times, ${waitedText(turns.lease.flat())});`,
    `regions: owner ${medianMs(owner).toFixed(2)} ms`,
    `(${waitedText(owner)}, these ${medianMs(waited).toFixed(1)} ms)`,
  )
  // About half of the owners are in the other region. This proves that the link has its delay.
  expect(waited.length / owner.length).toBeGreaterThan(0.4)
  expect(nearMs, 'the machine is too busy to show a delay').toBeLessThan(ROUND_TRIP_MS / 8)
  expect(leaseMs / nearMs).toBeLessThanOrEqual(1.5)
})

test('accuracy: both regions together admit 97 to 100 % of the limit', async () => {
  const cluster = await start(ROUND_TRIP_MS)
  await warmUp(cluster)
  // More than half of the burst stays in reserve. A short run would mostly measure that.
  const answers = await offer(cluster, { rule: 'lease', keys: 1, perSecond: 400, forMs: 60_000 })
  const spanMs =
    Math.max(...answers.map(({ doneMs }) => doneMs)) - (answers[0] as TimedAnswer).sentMs
  const limit = RATE.burst + RATE.tokensPerMs * spanMs
  const { eu, us } = admittedByGroup(answers)
  console.log(
    `admitted ${eu} (eu) + ${us} (us) of ${limit.toFixed(0)}: ${((eu + us) / limit).toFixed(4)};`,
    `${waitedText(answers)}; decided by ${tally(answers, 'decidedBy')}`,
  )
  expect((eu + us) / limit).toBeGreaterThanOrEqual(0.97)
  expect((eu + us) / limit).toBeLessThanOrEqual(1)
})

test('cut: both regions admit for 30 s within the bound, and join again', async () => {
  const cluster = await start(ROUND_TRIP_MS)
  await warmUp(cluster)
  const load = { rule: 'lease', keys: 1, perSecond: 400 }
  const before = await offer(cluster, { ...load, forMs: 3_000 })
  cluster.link.cut()
  const cutMs = performance.now()
  const during = await offer(cluster, { ...load, forMs: CUT_MS })
  cluster.link.restore()
  const restoredMs = performance.now()
  const [after, wholeMs] = await Promise.all([
    offer(cluster, { ...load, forMs: 10_000 }),
    cluster.whole().then(() => performance.now() - restoredMs),
  ])
  const admissions = [...before, ...during, ...after]
    .filter(({ allowed }) => allowed)
    .map(({ doneMs }) => ({ atMs: doneMs, cost: 1 }))
    .sort((a, b) => a.atMs - b.atMs)
  const overshoot = overshootOf(admissions, LIMIT)
  const reach = { reached: 3, members: NAMES.length, partitionedForMs: CUT_MS }
  const bound =
    overshootBound('majority', reach, RATE, GOSSIP_INTERVAL_MS) + allotmentsOvershoot(RATE)
  const periods = Array.from({ length: CUT_MS / 5_000 }, (_, period) =>
    admittedByGroup(during.filter(({ sentMs }) => Math.floor((sentMs - cutMs) / 5_000) === period)),
  )
  console.log(
    `overshoot ${overshoot.toFixed(0)}, bound ${bound}; whole after ${wholeMs.toFixed(0)} ms;`,
    `admitted in each 5 s (eu + us): ${periods.map(({ eu, us }) => `${eu} + ${us}`).join(', ')}`,
  )
  expect(during.at(-1)?.consistency).toBe('partitioned')
  expect(overshoot).toBeLessThanOrEqual(bound)
  for (const { eu, us } of periods) expect(Math.min(eu, us)).toBeGreaterThan(0)
  await expect
    .poll(
      async () => {
        const answers = await Promise.all(
          NAMES.map((name) => cluster.check(name, 'lease', 'key-0')),
        )
        return tally(answers, 'consistency')
      },
      { timeout: 15_000 },
    )
    .toBe(`exact ${NAMES.length}`)
})

test('traffic: the link between the regions carries more with 100 busy keys', async () => {
  const cluster = await start(ROUND_TRIP_MS)
  await delay(ALLOTMENT_MS)
  const bytesPerSecond = async (activity: () => Promise<unknown>) => {
    const [bytes, startMs] = [cluster.link.bytes(), performance.now()]
    await activity()
    return Math.round((1_000 * (cluster.link.bytes() - bytes)) / (performance.now() - startMs))
  }
  const idle = await bytesPerSecond(() => delay(10_000))
  const load = { rule: 'lease', keys: 100, perSecond: 1_000 }
  await offer(cluster, { ...load, forMs: 3_000 })
  const busy = await bytesPerSecond(() => offer(cluster, { ...load, forMs: 10_000 }))
  console.log(
    `both directions with all headers: idle ${idle} B/s;`,
    `${load.keys} keys with ${load.perSecond} checks/s in total ${busy} B/s`,
  )
  expect(idle).toBeGreaterThan(0)
  expect(busy).toBeGreaterThan(idle)
})

test('distance: nodes 300 ms apart join, suspect no member, and answer exactly', async () => {
  const cluster = await start(300)
  const restartMs = performance.now()
  await cluster.restart('us2')
  await cluster.whole()
  const joinedMs = performance.now() - restartMs
  await warmUp(cluster)
  const load = { keys: 50, perSecond: 100, forMs: 20_000 }
  const [lease, owner, changes] = await Promise.all([
    offer(cluster, { ...load, rule: 'lease' }),
    offer(cluster, { ...load, rule: 'owner' }),
    memberChanges(cluster, load.forMs),
  ])
  const answers = [...lease, ...owner]
  console.log(
    `whole ${joinedMs.toFixed(0)} ms after the stop of a node; ${changes.length} changes of members;`,
    `regions: lease ${tally(lease, 'consistency')}; regions: owner ${tally(owner, 'consistency')}`,
  )
  expect(changes).toEqual([])
  expect(tally(answers, 'consistency')).toBe(`exact ${answers.length}`)
})

async function start(roundTripMs: number): Promise<TwoRegions> {
  const cluster = new TwoRegions(roundTripMs)
  clusters.push(cluster)
  await cluster.start(RULES)
  return cluster
}

/** Owners grant no parts for `ALLOTMENT_MS` after a change of the ring. Nodes compile meanwhile. */
async function warmUp(cluster: TwoRegions): Promise<void> {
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
async function offer(cluster: TwoRegions, load: Offer): Promise<TimedAnswer[]> {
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
async function oneByOne(cluster: TwoRegions, load: Omit<Offer, 'perSecond'>) {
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

/** A suspicion between two polls is visible, too: its refutation raises the incarnation. */
async function memberChanges(cluster: TwoRegions, forMs: number): Promise<string[]> {
  const read = async () =>
    (await cluster.statuses()).flatMap(({ node, members }) =>
      members
        .filter(({ state }) => state !== 'left')
        .map(({ name, state, incarnation }) => `${node} sees ${name} ${state} ${incarnation}`),
    )
  const first = new Set(await read())
  const changes = new Set<string>()
  for (const endMs = performance.now() + forMs; performance.now() < endMs; await delay(200)) {
    for (const line of await read()) if (!first.has(line)) changes.add(line)
  }
  return [...changes]
}

function admittedByGroup(answers: readonly TimedAnswer[]): { eu: number; us: number } {
  const at = (names: readonly string[]) =>
    answers.filter(({ name, allowed }) => allowed && names.includes(name)).length
  return { eu: at(GROUPS.eu), us: at(GROUPS.us) }
}

function medianMs(answers: readonly TimedAnswer[]): number {
  const decided = answers.filter(({ status }) => status === 200)
  return median(decided.map(({ sentMs, doneMs }) => doneMs - sentMs))
}

function hasWaited({ sentMs, doneMs }: TimedAnswer): boolean {
  return doneMs - sentMs >= ROUND_TRIP_MS
}

function waitedText(answers: readonly TimedAnswer[]): string {
  const percent = (100 * answers.filter(hasWaited).length) / answers.length
  return `${percent.toFixed(1)} % took ${ROUND_TRIP_MS} ms or more`
}

/** How often each value occurs, as in `exact 98, degraded 2`. */
function tally(answers: readonly TimedAnswer[], field: 'consistency' | 'decidedBy'): string {
  const counts = new Map<string, number>()
  for (const answer of answers) {
    const value = answer[field] ?? `status ${answer.status}`
    counts.set(value, (counts.get(value) ?? 0) + 1)
  }
  return Array.from(counts, (entry) => entry.join(' ')).join(', ')
}
