import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { allotmentsOvershoot, overshootBound } from '../../../cluster/partition/partition-policy.ts'
import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { overshootOf } from '../../../sim/checkers/model/overshoot.ts'
import { missingForLongLink } from '../../support/regions/long-link.ts'
import {
  LIMIT,
  offer,
  RATE,
  ROUND_TRIP_MS,
  RULES,
  usedShare,
  warmUp,
} from '../../support/regions/region-load.ts'
import { GROUPS, NAMES, type TimedAnswer, TwoRegions } from '../../support/regions/two-regions.ts'

// Six real nodes in two regions. Select a test with `-t` and its first word.
// `npm run bench:scenarios -- --only regions` measures latency, accuracy and traffic.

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

test('parts: both regions decide checks of one key, and keep its limit together', async () => {
  const cluster = await start(ROUND_TRIP_MS)
  await warmUp(cluster)
  const answers = await offer(cluster, { rule: 'lease', keys: 1, perSecond: 400, forMs: 10_000 })
  const { eu, us } = admittedByGroup(answers)
  console.log(`admitted ${eu} (eu) + ${us} (us); decided by ${tally(answers, 'decidedBy')}`)
  expect(usedShare(answers)).toBeLessThanOrEqual(1)
  // Each region gets more than a burst, so its part refills.
  expect(Math.min(eu, us)).toBeGreaterThan(LIMIT.burst)
  expect(answers.some(({ decidedBy, allowed }) => allowed && decidedBy === 'region')).toBe(true)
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
  const bound = overshootBound('share', reach, RATE, GOSSIP_INTERVAL_MS) + allotmentsOvershoot(RATE)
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

/** How often each value occurs, as in `exact 98, degraded 2`. */
function tally(answers: readonly TimedAnswer[], field: 'consistency' | 'decidedBy'): string {
  const counts = new Map<string, number>()
  for (const answer of answers) {
    const value = answer[field] ?? `status ${answer.status}`
    counts.set(value, (counts.get(value) ?? 0) + 1)
  }
  return Array.from(counts, (entry) => entry.join(' ')).join(', ')
}
