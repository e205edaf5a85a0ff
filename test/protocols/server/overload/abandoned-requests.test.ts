import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { Shedding } from '../../../../src/protocols/server/overload/shedding.ts'
import { listenLocally } from '../../../support/http/test-servers.ts'

test.each([
  { lagMs: 0, executed: ['/abandoned', '/awaited'] },
  { lagMs: 3_000, executed: ['/awaited'] },
])('after a stall of $lagMs ms, a node executes $executed', async ({ lagMs, executed }) => {
  const paths: unknown[] = []
  const server = createServer(({ url }, response) => {
    paths.push(url)
    response.end()
  })
  const shedding = new Shedding({ countOverload: () => undefined })
  shedding.addServer(server)
  shedding.observeLag(lagMs, 0)
  const port = await listenLocally(server)
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect')
  socket.write('POST /abandoned HTTP/1.1\r\nhost: weir\r\ncontent-length: 2\r\n\r\n{}')
  await once(socket.destroy(), 'close')
  await fetch(`http://127.0.0.1:${port}/awaited`)
  expect(paths).toEqual(executed)
})
