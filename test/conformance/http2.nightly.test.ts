import { spawn } from 'node:child_process'
import { text } from 'node:stream/consumers'
import { afterAll, expect, test } from 'vitest'
import { GoProgram } from '../../bench/harness/go-program.ts'
import { startRateLimitServer } from '../support/envoy/rate-limit-servers.ts'

/** A conformance test for HTTP/2 servers. */
const h2spec = new GoProgram('github.com/summerwind/h2spec/cmd/h2spec', 'v2.2.1+incompatible')
const found = h2spec.install()
if (found !== true) console.warn(`skipped: ${found}`)

/** What the server does differently, and why. */
const EXCEPTIONS = [
  // The same port also answers HTTP/1, with an error.
  'Sends invalid connection preface',
  // The server may have answered before the client has sent everything, and ignores the rest.
  'closed: Sends a DATA frame after sending RST_STREAM frame',
  'closed: Sends a DATA frame',
  // RFC 9113 has no priorities any more.
  'Sends HEADERS frame that depend on itself',
  'Sends PRIORITY frame that depend on itself',
]

/**
 * These cases fail only if the server answers between two frames of h2spec, as for the closed streams
 * above. `http2-connection.test.ts` tests both orders.
 */
const RACES = [
  'half closed (remote): Sends a DATA frame',
  'Sends a DATA frame on the stream that is not in "open" or "half-closed (local)" state',
]

const { server, url } = await startRateLimitServer()
afterAll(() => server.close())

test.skipIf(found !== true)('the server is as h2spec expects', async () => {
  const { port } = new URL(url)
  const { stdout } = spawn(h2spec.file, ['-h', '127.0.0.1', '-p', port, '-o', '1'])
  const output = await text(stdout)
  const failed = [...output.matchAll(/× \d+: (.*)/g)].map(([, name = '']) => name)
  expect(output).toMatch(/14\d tests/)
  for (const name of RACES) expect(output).toContain(name)
  expect(new Set(failed.filter((name) => !RACES.includes(name)))).toEqual(new Set(EXCEPTIONS))
})
