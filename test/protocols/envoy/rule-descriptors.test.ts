import { expect, test } from 'vitest'
import type { Descriptor } from '../../../src/protocols/envoy/protocol.ts'
import { parseRules } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'

const RULES = `
version: 1
rules:
  - name: per-user
    match: { domain: shop, descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: 3/m, algorithm: fixed-window }]
    limits_from_request: true
  - name: per-plan
    match: { descriptor: { plan: free } }
    key: "{rule}"
    limits: [{ rate: 2/day }]
  - name: logins
    match: { descriptor: { login: "*" } }
    key: "{descriptor.login}"
    limits: [{ rate: 1/h }]
    block: 5m
  - name: per-team
    match: { descriptor: { team: "*" } }
    key: "{descriptor.team}"
    limits: [{ rate: 1/m }]
    limits_from_request: true
  - name: all-teams
    match: { descriptor: { team: "*" } }
    key: "{rule}"
    limits: [{ rate: 2/h }]
  - name: per-device
    match: { descriptor: { device: "*" } }
    key: "{descriptor.device}"
    limits: [{ rate: 10/m }]
    limits_from_request: true
  - name: per-ip
    key: "{ip}"
    limits: [{ rate: 1/h }]
overrides:
  - { rule: per-user, key: root, limits: unlimited }
`

function start() {
  const book = parseRules(RULES, 'rules.yaml')
  const limits = new MemoryNode(book).envoyLimits()
  return async (domain: string, ...descriptors: Descriptor[]) => {
    const answer = await limits.shouldRateLimit({ domain, hitsAddend: 0, descriptors })
    return 'error' in answer ? answer : answer.statuses
  }
}

const entries = (...texts: string[]): Descriptor => ({
  entries: texts.map((text) => {
    const [key = '', value = ''] = text.split('=')
    return { key, value }
  }),
})

test('a rule with a domain counts descriptors with exactly its keys', async () => {
  const ask = start()
  const currentLimit = { requestsPerUnit: 3, unit: 'MINUTE' }
  expect(await ask('shop', entries('user=ann'))).toMatchObject([
    { code: 'OK', currentLimit, limitRemaining: 2 },
  ])
  const unmatched = [{ code: 'OK', limitRemaining: 0 }]
  expect(await ask('other', entries('user=ann'))).toEqual(unmatched)
  expect(await ask('shop', entries('user=ann', 'path=/'))).toEqual(unmatched)
  expect(await ask('shop', entries('user=root'))).toEqual([
    { code: 'OK', limitRemaining: 0xffff_ffff },
  ])
})

test('a rule without a domain counts all descriptors with its values', async () => {
  const ask = start()
  expect(await ask('shop', entries('plan=free'))).toMatchObject([
    { currentLimit: { requestsPerUnit: 2, unit: 'DAY' }, limitRemaining: 1 },
  ])
  expect(await ask('other', entries('x=1', 'plan=free'))).toMatchObject([{ limitRemaining: 0 }])
  expect(await ask('other', entries('plan=free'))).toMatchObject([{ code: 'OVER_LIMIT' }])
})

test('a refused call takes nothing from the rules of its other descriptors', async () => {
  const ask = start()
  await ask('shop', entries('login=ann'))
  expect(await ask('shop', entries('user=ann'), entries('login=ann'))).toMatchObject([
    { code: 'OK', limitRemaining: 3 },
    { code: 'OVER_LIMIT' },
  ])
  expect(await ask('shop', entries('user=ann'))).toMatchObject([{ limitRemaining: 2 }])
})

test('reported hits count in full, and then calls without hits are refused', async () => {
  const ask = start()
  const device = entries('device=a')
  const codeFor = async (hitsAddend?: number) => {
    const statuses = await ask('shop', { ...device, hitsAddend })
    return 'error' in statuses ? statuses.error : statuses[0]?.code
  }
  expect(await codeFor(10)).toBe('OK')
  // This refused call takes nothing.
  expect(await codeFor()).toBe('OVER_LIMIT')
  expect(await codeFor(0)).toBe('OK')
  expect(await codeFor(5)).toBe('OVER_LIMIT')
  expect(await codeFor(0)).toBe('OVER_LIMIT')
})

test('a call can contain the limit of a descriptor if its rule accepts it', async () => {
  const ask = start()
  const limit = { requestsPerUnit: 10, unit: 'MINUTE' } as const
  await ask('shop', entries('user=ann'))
  expect(await ask('shop', { ...entries('user=ann'), limit })).toMatchObject([
    { currentLimit: limit, limitRemaining: 8 },
  ])
  expect(await ask('shop', { ...entries('plan=free'), limit })).toMatchObject([
    { currentLimit: { requestsPerUnit: 2 } },
  ])
})

test('a limit in the call leaves the other rules of its descriptor in force', async () => {
  const ask = start()
  const limit = { requestsPerUnit: 10, unit: 'MINUTE' } as const
  const team = { ...entries('team=a'), limit }
  const codes: unknown[] = []
  for (let call = 0; call < 3; call++) codes.push(await ask('shop', team))
  expect(codes).toMatchObject([[{ code: 'OK' }], [{ code: 'OK' }], [{ code: 'OVER_LIMIT' }]])
})

test('a refusal says when the next request can pass', async () => {
  const ask = start()
  const device = entries('device=a')
  const allowed = { code: 'OK', durationUntilResetMs: 60_000 }
  expect(await ask('shop', { ...device, hitsAddend: 10 })).toMatchObject([allowed])
  const refused = { code: 'OVER_LIMIT', durationUntilResetMs: 6_000 }
  expect(await ask('shop', device)).toMatchObject([refused])
})

test('the period of a limit in a call can have several units', async () => {
  const ask = start()
  const limit = { requestsPerUnit: 1, unit: 'MINUTE', unitMultiplier: 10 } as const
  const device = { ...entries('device=b'), limit }
  expect(await ask('shop', device)).toMatchObject([{ code: 'OK' }])
  const refused = await ask('shop', device)
  expect(refused).toMatchObject([{ code: 'OVER_LIMIT' }])
  const [status] = Array.isArray(refused) ? refused : []
  expect(status?.durationUntilResetMs).toBeGreaterThan(60_000)
})

test('hits can be given back', async () => {
  const ask = start()
  await ask('shop', { ...entries('user=ann'), hitsAddend: 3 })
  await ask('shop', { ...entries('user=ann'), hitsAddend: 2, isNegativeHits: true })
  expect(await ask('shop', entries('user=ann'))).toMatchObject([{ limitRemaining: 1 }])
})
