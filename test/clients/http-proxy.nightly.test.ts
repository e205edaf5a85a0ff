import { createServer } from 'node:http'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { runIn } from '../applications/install.ts'
import { listenLocally } from '../support/http/test-servers.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { repository } from '../support/repository-copy.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { bunCommand, denoCommand } from './fetch-runtimes.ts'
import { ScenarioNodes } from './scenario-nodes.ts'

// Applications often have HTTP_PROXY for the internet. Their sidecar is not behind that proxy.

const { folder, write } = temporaryFolder()
const nodes = new ScenarioNodes()
afterAll(() => nodes.stop())

const program = write(
  'program.mjs',
  `import * as client from ${JSON.stringify(join(repository, 'dist/bin/client.js'))}
import * as web from ${JSON.stringify(join(repository, 'dist/bin/fetch.js'))}
const [kind, url] = process.argv.slice(2)
const own = kind === 'own fetch' && { fetch: (address, init) => fetch(address, init) }
const options = { url, token: '${nodes.token}', onFailure: 'open', deadlineMs: ${PATIENCE_MS}, ...own }
const weir = (kind === 'weir/client' ? client : web).createClient(options)
const { failure } = await weir.check({ rule: 'many', key: 'k' })
console.log(failure?.detail ?? 'decided')
await weir.close()
if (kind !== 'weir/client') await fetch('http://127.0.0.1:1234/other').catch(() => undefined)`,
)

/** The proxy passes nothing on. `asked` has what it was asked for. */
async function run(command: readonly string[], kind: string, url: string, more = {}) {
  const asked: string[] = []
  const server = createServer((request, response) => {
    asked.push(`${request.url}`)
    response.writeHead(403).end('Forbidden')
  }).on('connect', (request, socket) => {
    asked.push(`${request.url}`)
    socket.on('error', () => socket.destroy()).end('HTTP/1.1 403 Forbidden\r\n\r\n')
  })
  const proxy = `http://127.0.0.1:${await listenLocally(server)}`
  const { caFile } = await nodes.withTls()
  const output = await runIn(folder, [...command, program, kind, url], {
    ...Object.fromEntries(['http', 'https', 'all', 'no'].map((one) => [`${one}_proxy`, undefined])),
    HTTP_PROXY: proxy,
    HTTPS_PROXY: proxy,
    NO_PROXY: undefined,
    NODE_USE_ENV_PROXY: '1',
    NODE_EXTRA_CA_CERTS: caFile,
    DENO_CERT: caFile,
    DENO_NO_UPDATE_CHECK: '1',
    ...more,
  })
  return { output: output.trim(), asked }
}

const OTHER_REQUEST = 'http://127.0.0.1:1234/other'

describe.each([
  ['Node', async () => [process.execPath]],
  ['Bun', bunCommand],
  ['Deno', async () => [...(await denoCommand()), '--allow-all']],
])('%s with a proxy', (runtime, commandOf) => {
  let command: string[] = []
  beforeAll(async () => {
    command = await commandOf()
  }, 300_000)

  test.each(['127.0.0.1', 'localhost'])('sends only checks for %s past it', async (host) => {
    const url = (await nodes.withToken()).url.replace('127.0.0.1', host)
    const expected = { output: 'decided', asked: [OTHER_REQUEST] }
    expect(await run(command, 'weir/fetch', url)).toEqual(expected)
  })

  test('sends checks with TLS past it, or names the variable in Deno', async () => {
    const { output } = await run(command, 'weir/fetch', (await nodes.withTls()).url)
    expect(output).toMatch(runtime === 'Deno' ? /HTTPS_PROXY is set, so .* NO_PROXY/ : /^decided$/)
  })

  test("names the variable and the fix if the application's own fetch uses it", async () => {
    const { url } = await nodes.withToken()
    const { output } = await run(command, 'own fetch', url)
    expect(output).toMatch(/HTTP_PROXY is set.*: add 127\.0\.0\.1 to NO_PROXY\.$/)
    expect(output).not.toContain('which server')
    expect((await run(command, 'own fetch', url, { NO_PROXY: '127.0.0.1' })).output).toBe('decided')
    const withTls = await run(command, 'own fetch', (await nodes.withTls()).url)
    expect(withTls.output).toMatch(/HTTPS_PROXY is set/)
  })

  if (runtime === 'Node') {
    test('weir/client does not use it', async () => {
      for (const { url } of [await nodes.withToken(), await nodes.withTls()]) {
        expect(await run(command, 'weir/client', url)).toEqual({ output: 'decided', asked: [] })
      }
    })

    test('does not blame a variable that Node ignores', async () => {
      const url = (await nodes.withTls()).url.replace('https', 'http')
      const { output } = await run(command, 'own fetch', url, { NODE_USE_ENV_PROXY: undefined })
      expect(output).toMatch(/^The connection to the limiter failed(?!.*PROXY)/)
    })
  }

  if (runtime === 'Deno') {
    test('needs no permission to read the variable', async () => {
      const limited = [...command.slice(0, -1), '--allow-net']
      expect((await run(limited, 'weir/fetch', (await nodes.withToken()).url)).output).toBe(
        'decided',
      )
      const { output } = await run(limited, 'weir/fetch', (await nodes.withTls()).url)
      expect(output).toContain('If HTTPS_PROXY is set')
    })
  }
})
