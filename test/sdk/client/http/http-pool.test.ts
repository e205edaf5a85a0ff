import { createServer } from 'node:http'
import { expect, test } from 'vitest'
import { listenLocally, openClient } from '../../../support/http/test-servers.ts'
import { CHECK, DECISION } from '../sample-check.ts'

test('checks that were given up do not delay the next ones', async () => {
  let hangs = true
  let connections = 0
  const server = createServer((request, response) => {
    request.resume().on('end', () => {
      if (!hangs) response.end(JSON.stringify(DECISION))
    })
  })
  server.on('connection', () => {
    connections += 1
  })
  const url = `http://127.0.0.1:${await listenLocally(server)}`
  const asking = openClient(url, { deadlineMs: 300 })
  const burst = await Promise.all(Array.from({ length: 2_000 }, () => asking.check(CHECK)))
  expect(burst.every(({ failure }) => failure !== undefined)).toBe(true)
  hangs = false
  await expect.poll(async () => (await asking.check(CHECK)).reason).toBe('under_limit')
  // Each of them would need a connection of its own.
  expect(connections).toBeLessThan(500)
})
