import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { outputOf } from '../command-output.ts'
import { applyCommands, predictionsIn } from './suggested-commands.ts'

// A real node gets the printed commands and the requests of the log. It shares no replay with `suggest`.

const { write } = temporaryFolder()
const nodes = nodesToClose()

const START_MS = Date.UTC(2026, 10, 21, 11, 58, 30)
const TIERS = ['free', 'gold']
const OVERRIDDEN = 'user-0'

const limits = fc
  .tuple(
    fc.constantFrom<object>(
      { rate: '20/m' },
      { rate: '20/m', burst: 12 },
      { rate: '20/m', algorithm: 'sliding-window' },
      { rate: '20/m', algorithm: 'leaky-bucket' },
      { rate: '20/m', algorithm: 'fixed-window' },
      { rate: '20/m', algorithm: 'fixed-window', opens: 'first-hit' },
      { rate: '20/minute' },
      { rate: '50/h', algorithm: 'sliding-window' },
    ),
    fc.subarray<object>([
      { rate: '90/d' },
      { algorithm: 'concurrency', count: 40, expires: '10s' },
    ]),
  )
  .map(([first, others]) => [first, ...others])

const scenario = fc.record({
  limits: fc.tuple(limits, limits),
  hasTiers: fc.boolean(),
  cost: fc.constantFrom(1, 3, 10),
  penalty: fc.constantFrom({}, {}, { block: '20s' }, { drain_on_deny: true }),
  per: fc.constantFrom('minute', 'hour'),
  refuse: fc.constantFrom('0', '30', '60'),
  bursts: fc.array(
    fc.record({ second: fc.nat(150), user: fc.nat(6), count: fc.integer({ min: 1, max: 6 }) }),
    { minLength: 5, maxLength: 25, size: 'max' },
  ),
})

type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never

function rulesOf({ limits: [first, second], hasTiers, cost, penalty }: Scenario) {
  const own = hasTiers ? { tier: '{descriptor.plan}', tier_default: 'free' } : { limits: first }
  return {
    version: 1,
    ...(hasTiers && { tiers: { free: { limits: first }, gold: { limits: second } } }),
    rules: [{ name: 'api', key: '{query.user}', cost, ...own, ...penalty }],
    overrides: [{ rule: 'api', key: OVERRIDDEN, limits: [{ rate: '10/m' }] }],
  }
}

function requestsOf({ bursts, hasTiers }: Scenario) {
  return bursts
    .toSorted((a, b) => a.second - b.second)
    .flatMap(({ second, user, count }) => {
      const tier = TIERS[hasTiers ? user % 2 : 0] as string
      return Array.from({ length: count }, () => ({
        atMs: START_MS + second * 1_000,
        key: `user-${user}`,
        tier,
      }))
    })
}

async function suggest(drawn: Scenario): Promise<string[]> {
  const log = requestsOf(drawn).map(({ atMs, key, tier }) => {
    const time = new Date(atMs).toISOString()
    return `192.0.2.1 - - [${time}] "GET /?user=${key}&plan=${tier} HTTP/1.1" 200 12\n`
  })
  // A log has no descriptors.
  const rules = JSON.stringify(rulesOf(drawn)).replace('descriptor.plan', 'query.plan')
  const files = ['--rules', write('rules.json', rules), '--log', write('access.log', log.join(''))]
  return outputOf(
    'suggest',
    '--rule',
    'api',
    ...files,
    '--per',
    drawn.per,
    '--refuse',
    drawn.refuse,
  )
}

/** The number of refused requests, and that of the refused keys in each tier that is used. */
async function decideAtNode(drawn: Scenario, lines: readonly string[]) {
  let nowMs = START_MS
  const node = await nodes.create({
    rules: rulesOf(drawn),
    clock: { nowMs: () => nowMs },
  })
  const refusedKeys = new Map<string, Set<string>>()
  let denied = 0
  await applyCommands(lines, await node.listenAdmin('127.0.0.1:0'))
  for (const { atMs, key, tier } of requestsOf(drawn)) {
    nowMs = atMs
    const answer = await node.check({ rule: 'api', key, descriptor: () => tier })
    if (!('allowed' in answer)) throw new Error(answer.detail)
    if (!answer.allowed) denied++
    if (key === OVERRIDDEN) continue
    const keys = refusedKeys.get(tier) ?? new Set()
    refusedKeys.set(tier, answer.allowed ? keys : keys.add(key))
  }
  return { denied, refused: TIERS.flatMap((tier) => refusedKeys.get(tier)?.size ?? []) }
}

test('with the printed commands, a node refuses of the same requests what was predicted', async () => {
  const seen = new Set<boolean>()
  const property = fc.property(scenario, async (drawn) => {
    fc.pre(drawn.bursts.some(({ user }) => user > 0))
    const lines = await suggest(drawn)
    expect(lines[0], lines.join('\n')).toBe('ok')
    const { denied, refused } = await decideAtNode(drawn, lines)
    expect(predictionsIn(lines)).toEqual(refused)
    expect(Number(/then have denied (\d+)/.exec(lines.join())?.[1] ?? 0)).toBe(denied)
    const isOnlyCause = drawn.limits.every(([first, other]) => {
      const { rate, burst } = first as { rate: string; burst?: number }
      return !other && !burst && rate.includes(`/${drawn.per.charAt(0)}`)
    })
    if (isOnlyCause) expect(lines.join()).not.toContain('more than --refuse')
    for (const count of refused) seen.add(count > 0)
  })
  await fc.assert(property, { numRuns: 30, endOnFailure: true })
  expect(seen.size).toBe(2)
}, 120_000)
