import { expect, onTestFinished, test } from 'vitest'
import { createClient } from '../../../src/sdk/client/index.ts'
import { outputOf } from '../../cli/command-output.ts'
import { startTestNode } from '../../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../../support/patience.ts'

const limits = [{ rate: '100/month' }]
const CHECK = { rule: 'api', key: 'acme' }
const rules = {
  version: 1,
  rules: [
    { name: 'api', limits, billing_day: '{descriptor.since}' },
    {
      name: 'year',
      limits,
      match: { descriptor: { at: '2026*' } },
      key: '{descriptor.at}:{rule}',
    },
    { name: 'any', limits, match: { descriptor: { at: '*' } }, key: '{descriptor.at}' },
  ],
}

async function start() {
  const clock = { nowMs: () => Date.UTC(2026, 2, 5) }
  const node = await startTestNode({ rules, clock })
  onTestFinished(() => node.close())
  return node.client
}

test('the client and the library read a Date and numbers as the same billing day', async () => {
  const node = await start()
  const url = await node.listen('127.0.0.1:0')
  const client = createClient({ url, onFailure: 'closed', deadlineMs: PATIENCE_MS })
  onTestFinished(() => client.close())
  const forms = [new Date('2026-01-31T09:30Z'), 1_769_851_800, 1_769_851_800_000, 1_769_851_800n]
  for (const [at, since] of forms.entries()) {
    const [rule, key, descriptors] = ['api', `key-${at}`, { since }]
    await node.check({ rule, key, descriptors })
    await node.check({ all: [{ rule, key, descriptors }] })
    await client.check({ rule, key, descriptors })
    await client.reserve({ all: [{ rule, key, descriptors }] })
    await client.checkAll([{ rule, key, descriptors }])
    await client.checkKeys({ rule, keys: [key], descriptors })
    await client.penalty({ rule, key, descriptors })
    const keys = [{ usage: [{ used: 7, renews: '2026-03-31T09:30:00.000Z' }] }]
    expect(await node.usage({ rule, keys: [key], descriptors })).toMatchObject({ keys })
    expect(await client.usage({ rule, keys: [key], descriptors })).toMatchObject({ keys })
    expect(await client.usage({ rule, keys: [{ key, descriptors }] })).toMatchObject({ keys })
  }
  const descriptors = { since: new Date(Number.NaN) }
  await expect(client.check({ ...CHECK, descriptors })).rejects.toThrow('"Invalid Date"')
})

test.each([
  ['202601170930', 'its separators are missing: write 2026-01-17T09:30,'],
  [20_260_117, 'its separators are missing: write 2026-01-17,'],
  ['20260117T093000Z', 'write 2026-01-17T09:30:00Z,'],
  ['2026-02-29', '2026-02 has 28 days'],
  ['2026-17-01', 'there is no month 17'],
  ['2026-01-17 24:00', 'its time or offset does not exist'],
  [new Date(1_769_851_800), 'a year from 1971'],
  [17, 'a number has 9 or 10 digits'],
])('the billing day %s is refused with its reason', async (since, reason) => {
  const node = await start()
  await expect(node.check({ ...CHECK, descriptors: { since } })).rejects.toMatchObject({
    code: 'invalid_billing_day',
    detail: expect.stringContaining(reason),
  })
})

test('new limits with a time without separators are refused', async () => {
  const admin = await (await start()).listenAdmin('127.0.0.1:0')
  const words = 'limits set --rule api --key acme --limits 5/month --billing-day 202601170930'
  const [exit, ...lines] = await outputOf(...words.split(' '), '--admin', admin)
  expect(exit).not.toBe('ok')
  expect(`${lines}`).toContain('its separators are missing: write 2026-01-17T09:30')
})

test('a Date and a number count as their text in the keys of a request', async () => {
  const node = await start()
  const at = new Date('1999-01-31T09:30Z')
  expect(await node.checkRequest({ descriptors: { at } })).toMatchObject({ rule: 'any' })
  expect(await node.check({ rule: 'any', key: at.toISOString() })).toMatchObject({ remaining: 98 })
  await node.checkRequest({ descriptors: { at: 2026 } })
  expect(await node.check({ rule: 'year', key: '2026:year' })).toMatchObject({ remaining: 98 })
})
