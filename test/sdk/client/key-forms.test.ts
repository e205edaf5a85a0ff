import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { canonicalAddress } from '../../../src/rules/matching/ip-address.ts'
import { addressKey } from '../../../src/sdk/client/index.ts'
import { ADDRESS_KEYS } from '../../clients/scenarios.ts'
import { openClient, startScripted } from '../../support/http/test-servers.ts'
import { DECISION } from './sample-check.ts'

const keyOfRule = (address: string) => canonicalAddress(address, { v4: 32, v6: 64 })

test('the scenarios expect the keys that a rule gives', () => {
  expect(ADDRESS_KEYS.map(([address]) => [address, keyOfRule(address)])).toEqual(ADDRESS_KEYS)
})

test('an address has the key that a rule gives', async () => {
  const groups = fc.array(fc.constantFrom('0', '0', '1', 'FFFF'), { minLength: 8, maxLength: 8 })
  const ipv6 = fc.oneof(
    fc.ipV6(),
    groups.map((all) => all.join(':')),
    fc.ipV4().map((ipv4) => `::ffff:${ipv4}`),
  )
  const forms = fc.constantFrom('@', '[@]', '[@]:443', '@%eth0', '[@%1]:80')
  const address = fc.oneof(
    fc.tuple(ipv6, forms).map(([plain, form]) => form.replace('@', plain)),
    fc.tuple(fc.ipV4(), fc.constantFrom('', ':80')).map((parts) => parts.join('')),
  )
  await fc.assert(fc.property(address, (text) => addressKey(text) === keyOfRule(text)))
})

test.each(['', 'é'.repeat(129), `${'k'.repeat(254)}\ud800`])(
  'every call hashes a key that does not fit (%#)',
  async (key) => {
    const server = await startScripted(() => ({ status: 200, body: DECISION }))
    const client = openClient(server.url)
    const check = { rule: 'r', key }
    await client.check(check)
    await client.reserve(check)
    await client.refund(check)
    await client.penalty(check)
    await client.slot({ ...check, maxWaitMs: 1 })
    await client.check({ all: [check] })
    await client.checkAll([check])
    await client.checkKeys({ rule: 'r', keys: [key] })
    const sent = { key: `sha256:${createHash('sha256').update(key).digest('hex')}` }
    expect(server.asked).toMatchObject([
      ...Array(5).fill(sent),
      { all: [sent] },
      { checks: [sent] },
      { keys: [sent.key] },
    ])
  },
)

test.each(['', 'a\r\nweir-priority: high', 'secret ana'])('the token %j is refused', (token) => {
  expect(() => openClient('http://127.0.0.1:1', { token })).toThrow(/^token is not valid: pass/)
})
