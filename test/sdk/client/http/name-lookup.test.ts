import dns from 'node:dns'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openClient, serveHttp } from '../../../support/http/test-servers.ts'
import { CHECK, DECISION } from '../sample-check.ts'

type Callback = (error: Error | null, addresses?: object[]) => void

/** A client whose node has a name, and closes each connection. */
async function start() {
  const url = await serveHttp((request, response) => {
    request.resume()
    response.writeHead(200, { connection: 'close' }).end(JSON.stringify(DECISION))
  })
  const resolver = {
    answer: (callback: Callback) => callback(null, [{ address: '127.0.0.1', family: 4 }]),
  }
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation(((
    _name: string,
    _options: object,
    callback: Callback,
  ) => {
    setImmediate(() => resolver.answer(callback))
  }) as never)
  onTestFinished(() => lookup.mockRestore())
  return { client: openClient(url.replace('127.0.0.1', 'weir.test')), resolver, lookup }
}

const fails = (callback: Callback) => callback(new Error('getaddrinfo EAI_AGAIN weir.test'))

test.each([
  ['fails', fails],
  ['waits for a busy thread pool', () => undefined],
])('a new connection uses the last address if the look-up %s', async (_, answer) => {
  const { client, resolver, lookup } = await start()
  await client.check(CHECK)
  resolver.answer = answer
  const answers = await Promise.all([client.check(CHECK), client.check(CHECK)])
  expect(answers.map(({ failure }) => failure)).toEqual([undefined, undefined])
  expect(lookup).toHaveBeenCalledTimes(2)
})

test('a name that has never had an address is a failure', async () => {
  const { client, resolver } = await start()
  resolver.answer = fails
  expect((await client.check(CHECK)).failure?.detail).toContain('EAI_AGAIN')
})
