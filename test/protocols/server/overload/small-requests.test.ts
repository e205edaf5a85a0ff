import { createServer } from 'node:http'
import { expect, test } from 'vitest'
import { Shedding } from '../../../../src/protocols/server/overload/shedding.ts'
import { OVERLOAD_REQUESTS_MIN } from '../../../../src/protocols/server/resource-limits.ts'
import { listenLocally } from '../../../support/http/test-servers.ts'

test.each([
  { requests: 20, bytes: 50, status: 200 },
  { requests: 20, bytes: 5_000, status: 503 },
  { requests: 64, bytes: 50, status: 503 },
])('late turns with $requests requests of $bytes bytes end in $status', async (row) => {
  const server = createServer((_, response) => response.end())
  const shedding = new Shedding(
    { countOverload: () => undefined },
    undefined,
    OVERLOAD_REQUESTS_MIN,
  )
  shedding.addServer(server)
  const url = `http://127.0.0.1:${await listenLocally(server)}/v1/check`
  const post = async () => {
    const response = await fetch(url, { method: 'POST', body: ' '.repeat(row.bytes) })
    await response.arrayBuffer()
    return response.status
  }
  for (let turn = 1; turn <= 4; turn++) {
    await Promise.all(Array.from({ length: row.requests }, post))
    shedding.observeLag(1_000, 1_000 * turn)
  }
  expect(await post()).toBe(row.status)
})
