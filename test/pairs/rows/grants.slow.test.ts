import { setTimeout as after } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import {
  closeNodes,
  post,
  type RegionalNode,
  startNodes,
} from '../../compose/regions/regional-nodes.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { within } from '../../support/processes/real-node.ts'

// What is given in advance ends with its limits, and costs the key nothing if it is not used.

const leased = (name: string, rate: string) => ({ name, limits: [{ rate }], regions: 'lease' })
const rulesWith = (changed: string) => ({
  rules: [
    leased('changed', changed),
    leased('hourly', '1000/h'),
    leased('daily', '1000/d'),
    leased('tokens', '20000/d'),
    { name: 'default', limits: [{ rate: '1000/s', burst: 10_000 }] },
  ],
})

type Node = RegionalNode

/** The owner is alone in its region. */
async function startRegions() {
  const regions = [{ region: 'eu' }, { region: 'us' }, { region: 'us' }]
  const nodes = await startNodes(rulesWith('100/s'), regions)
  onTestFinished(async () => void (await closeNodes(nodes)))
  const [owner, holder, neighbour] = nodes as [Node, Node, Node]
  const keyOf = (rule: string, prefix = 'key') =>
    Array.from({ length: 500 }, (_, at) => `${prefix}-${at}`).find((key) => {
      const inspection = owner.node.inspect(rule, key)
      return 'owners' in inspection && inspection.owners.slice(0, 2).join() === 'n1,n2'
    }) as string
  /** A key of which the holder has an allotment, and how many tokens that has taken. */
  async function divided(rule: string, prefix?: string) {
    const key = keyOf(rule, prefix)
    const check = async ({ node }: Node, cost = 1) =>
      (await node.check({ rule, key, cost })) as RuleAnswer
    let used = 0
    await within(
      PATIENCE_MS,
      async () => {
        const { allowed, decidedBy } = await check(holder)
        used += Number(allowed)
        return decidedBy === 'region'
      },
      150,
    )
    return { key, check, used }
  }
  return { owner, holder, neighbour, keyOf, divided }
}

/** No share grows directly after a change of the ring. */
const untilSharesGrow = () => after(ALLOTMENT_MS)

async function allowedOf(checks: number, check: () => Promise<RuleAnswer>, everyMs = 0) {
  let allowed = 0
  for (let sent = 0; sent < checks; sent++) {
    allowed += Number((await check()).allowed)
    await after(everyMs)
  }
  return allowed
}

test('allotments and leases belong to the limits of their key', async () => {
  const { owner, holder, neighbour, keyOf, divided } = await startRegions()

  // Few checks with a high cost take no lease.
  const busy = { rule: 'default', key: keyOf('default') }
  const costly = async () => (await holder.node.check({ ...busy, cost: 100 })) as RuleAnswer
  await Promise.all([untilSharesGrow(), allowedOf(42, costly, 140)])
  expect.soft(await owner.node.check({ ...busy, cost: 9_000 })).toMatchObject({ allowed: true })

  // From now on, each key gets its allotment with its first check.
  await divided('hourly', 'first')

  // That allotment leaves room for a large first check or reservation.
  for (const [name, { node }] of Object.entries({ holder, neighbour })) {
    const large = (kind: string) => ({ rule: 'daily', key: keyOf('daily', name + kind), cost: 800 })
    expect.soft(await node.check(large('check'))).toMatchObject({ allowed: true })
    expect.soft(await node.reserve(large('reserve'))).toMatchObject({ answer: { allowed: true } })
  }

  // A key gets limits that cannot be divided.
  for (const limit of [{ rate: '8/h' }, { rate: '8/h', algorithm: 'sliding-window' }]) {
    const { key, check, used } = await divided('hourly', limit.algorithm)
    await after(600)
    await post(`${owner.admin}/api/v1/rate-limits`, { rule: 'hourly', key, limits: [limit] })
    const allowed = await allowedOf(10, () => check(owner))
    expect.soft(allowed, `allowed under ${JSON.stringify(limit)}`).toBe(8 - used)
  }

  // A reservation is settled next to its holder.
  const tokens = await divided('tokens')
  const reserved = await holder.node.reserve({ rule: 'tokens', key: tokens.key, cost: 1_000 })
  expect(reserved).toMatchObject({ answer: { decidedBy: 'region' } })
  await after(50)
  await neighbour.node.settle((reserved as { id: string }).id, 10)
  await after(1_200)
  const taken = 20_000 - tokens.used - (await tokens.check(owner, 0)).remaining
  expect.soft(taken, 'tokens of the reservation').toBeOneOf([9, 10])

  // Both regions use a slow limit until a check is refused.
  const daily = await divided('daily')
  let left = 1_000 - daily.used - (await allowedOf(3, () => daily.check(owner)))
  await after(1_200)
  let answer = await daily.check(holder)
  expect.soft(answer.remaining, 'remaining at the holder').toBe(--left)
  while (answer.allowed) {
    answer = await daily.check(holder, 5)
    if (answer.allowed) left -= 5
  }
  expect.soft(answer.remaining, 'remaining of a refusal').toBe(left)
  const waitMsMax = left >= 5 ? 1_000 : (5 - left) * 86_400
  expect.soft(answer.retryAfterMs, `wait with ${left} left`).toBeLessThanOrEqual(waitMsMax)

  // Only the owner's file has a lower limit.
  const changed = await divided('changed')
  await owner.node.reload(rulesWith('20/h'))
  await after(100)
  const admitted = await allowedOf(200, () => changed.check(holder), 10)
  expect.soft(admitted, 'admitted under 20/h').toBeLessThanOrEqual(20)
}, 120_000)
