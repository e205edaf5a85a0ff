import { expect, test } from 'vitest'
import { startServers } from '../support/http/test-servers.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { packedWeir, runIn } from './install.ts'

const { folder, write } = temporaryFolder()

/** Six requests under a limit of three. From the third one on, the client uses its stream. */
const TESTS = `
const express = require('express')
const request = require('supertest')
const { createClient } = require('weir/client')
const { rateLimit } = require('weir/express')

test('loads the other entries', () => {
  expect(require('weir/fetch').createClient).toBeDefined()
  expect(require('weir/fastify').answerOf).toBeDefined()
})

test.each([{}, { count: 'successful' }])('limits with %j', async (options) => {
  jest.useFakeTimers()
  const client = createClient({ url: process.env.WEIR_URL, onFailure: 'closed' })
  const key = require('node:crypto').randomUUID()
  const limit = rateLimit({ client, rule: 'api', key: () => key, ...options })
  const app = express().use(limit).get('/', (_, response) => response.send('hello'))
  const statuses = []
  for (let call = 0; call < 6; call++) {
    const response = request(app).get('/').then(({ status }) => statuses.push(status))
    jest.advanceTimersByTime(call * 1000)
    await response
  }
  expect(statuses).toEqual([200, 200, 200, 429, 429, 429])
  await client.close()
}, 20000)
`

test('an application is limited under the fake timers of Jest', { timeout: 600_000 }, async () => {
  write('package.json', '{}')
  write('app.test.js', TESTS)
  const packages = ['jest@30', 'express@5', 'supertest@7', await packedWeir()]
  await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
  const rules = { version: 1, rules: [{ name: 'api', limits: [{ rate: '3/d' }] }] }
  const { url } = await startServers({ rules })
  // With `enableGlobally`, the timers are fake before the client is loaded.
  for (const enableGlobally of [false, true]) {
    const config = JSON.stringify({ fakeTimers: { enableGlobally } })
    const jest = ['node_modules/.bin/jest', '--json', '--no-cache', '--config', config]
    const report = JSON.parse(await runIn(folder, jest, { WEIR_URL: url }))
    expect(report).toMatchObject({ numPassedTests: 3, numFailedTests: 0 })
  }
})
