import { expect, test } from 'vitest'
import type { Priority } from '../../../src/rules/priority.ts'
import { openClient, startServers } from '../../support/http/test-servers.ts'
import { makeLate } from '../../support/processes/late-nodes.ts'
import { CHECK } from './sample-check.ts'

const OVERLOADED = { failure: { code: 'unavailable' } }
const PAUSED = { failure: { code: 'circuit_open' } }

test('a late node answers all but unimportant checks, and gets no others for a second', async () => {
  const { url, shedding } = await startServers()
  makeLate(shedding)
  const asking = openClient(url)
  const check = (priority?: Priority) => asking.check(CHECK, priority && { priority })
  expect(await check('low')).toMatchObject(OVERLOADED)
  expect(await check('low')).toMatchObject(PAUSED)
  expect([await check(), await check('high')]).toMatchObject([{ remaining: 2 }, { remaining: 1 }])
  expect(await asking.checkAll([CHECK], { priority: 'low' })).toMatchObject([PAUSED])
})

test('a rule with a low priority does not stop the checks of others', async () => {
  const limits = [{ rate: '10/m' }]
  const rules = [
    { name: 'reports', priority: 'low', limits },
    { name: CHECK.rule, limits },
  ]
  const { url, shedding } = await startServers({ rules: { version: 1, rules } })
  makeLate(shedding)
  const asking = openClient(url)
  for (let sent = 0; sent < 9; sent++) {
    expect(await asking.check({ rule: 'reports', key: 'a' })).toMatchObject(OVERLOADED)
  }
  expect(await asking.check(CHECK)).toMatchObject({ remaining: 9 })
})

test('an unknown priority is an error', async () => {
  const priority = 'low\r\nhost: other' as Priority
  await expect(openClient('http://127.0.0.1:1').check(CHECK, { priority })).rejects.toThrow(
    'use low, normal, high',
  )
})
