import { expect, test } from 'vitest'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { type Reservation, ReservationIds } from '../../../src/runtime/checks/reservation-ids.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'

const ids = new ReservationIds(new Uint8Array(32))
const CHECK = { rule: 'tokens', key: 'acme', cost: 1 }
const lowered = [{ rate: '4/m' }]
const rule = { name: 'tokens', limits: [{ rate: '1000/m' }] }
const override = { rule: 'tokens', key: 'acme', limits: lowered }
const tiers = { free: { limits: [{ rate: '1000/m' }] }, paid: { limits: [{ rate: '9/m' }] } }
const tiered = { name: 'tokens', tier: '{descriptor.plan}', tier_default: 'paid' }

async function reservationOf(node: MemoryNode, more: object = {}): Promise<string> {
  const reserved = await node.reserve({ ...CHECK, ...more }, undefined)
  if (reserved.type === 'rejected') throw new Error(reserved.detail)
  return reserved.id as string
}

function nodeWith(rules: object): MemoryNode {
  return new MemoryNode(parseRulesValue({ version: 1, ...rules }))
}

test.each([
  ['of its rule', { rules: [rule] }, { rules: [{ ...rule, limits: lowered }] }],
  ['of an override', { rules: [rule] }, { rules: [rule], overrides: [override] }],
  ['of a pattern', { rules: [rule] }, { rules: [rule], overrides: [{ ...override, key: 'ac*' }] }],
  [
    'of its rule, after an override',
    { rules: [{ ...rule, limits: lowered }], overrides: [{ ...override, limits: rule.limits }] },
    { rules: [{ ...rule, limits: lowered }] },
  ],
  [
    'of its tier',
    { rules: [tiered], tiers },
    { rules: [tiered], tiers: { ...tiers, free: { limits: lowered } } },
  ],
])('a settlement describes the present limits: those %s', async (_, before, after) => {
  const node = nodeWith(before)
  const descriptor = () => 'free'
  const id = await reservationOf(node, { descriptor })
  node.driver.changeRules(parseRulesValue({ version: 1, ...after }))
  const outcome = await node.settle(id, 1)
  expect(outcome).toMatchObject({ answer: { rule: 'tokens', limit: 4, remaining: 3 } })
  expect(node.check({ ...CHECK, cost: 0, descriptor })).toMatchObject({ limit: 4, remaining: 3 })
})

test('a settlement describes the limits that the reservation had in its request', async () => {
  const node = nodeWith({ rules: [{ ...rule, limits_from_request: true }] })
  const id = await reservationOf(node, { limits: lowered })
  expect(await node.settle(id, 1)).toMatchObject({ answer: { limit: 4, remaining: 3 } })
})

test('a settlement of a blocked key answers like a check with cost 0', async () => {
  const node = nodeWith({ rules: [{ ...rule, limits: lowered, block: '10m' }] })
  const id = await reservationOf(node, { cost: 4 })
  expect(node.check(CHECK)).toMatchObject({ allowed: false })
  const answer = { allowed: false, remaining: 0, retryAfterMs: 600_000 }
  expect(await node.settle(id, 0)).toMatchObject({ again: false, answer })
})

test('an id says how the limits of its key were found', async () => {
  const { source } = ids.decode(await reservationOf(nodeWith({ rules: [rule] }))) as Reservation
  expect(source).toEqual({ key: 'acme', tier: undefined, isFromRequest: false, resets: 0 })
})
