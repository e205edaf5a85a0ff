import { once } from 'node:events'
import { appendFileSync, cpSync } from 'node:fs'
import { get, type RequestOptions } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { installPython, noPython, PYTHON_PACKAGE, pythonWith } from '../clients/python-package.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { Instance } from './instance.ts'

const { folder } = temporaryFolder()
const nodes = nodesToClose()
const PACKAGES = [
  `${PYTHON_PACKAGE}[rest-framework]`,
  'flask',
  'fastapi',
  'gunicorn>=27',
  'uvicorn',
]
let installed: Promise<void> | undefined

async function statusOf(address: RequestOptions, path: string, fields = {}): Promise<number> {
  const request = get({ ...address, path, agent: false, headers: { host: '127.0.0.1', ...fields } })
  const [response] = await once(request, 'response')
  return response.resume().statusCode
}

/** Runs an application of the manual under a limit of 2. `addition` is appended to its file. */
async function start(name: string, server: string, addition = '') {
  installed ??= installPython(folder, ...PACKAGES)
  await installed
  const project = join(folder, `${name}-project`)
  cpSync(join(import.meta.dirname, name), project, { recursive: true })
  appendFileSync(join(project, 'app.py'), addition)
  const rules = [{ name: 'api', limits: [{ rate: '2/d' }] }]
  const url = await (await nodes.create({ rules })).listen('127.0.0.1:0')
  const instance = new Instance([...pythonWith(folder), '-m', ...server.split(' ')], project, 0, [
    url,
  ])
  onTestFinished(() => instance.stop())
  return { instance, project, url }
}

test.for([
  ['flask', 'gunicorn app:app --no-control-socket --bind unix:app.sock', 'ProxyFix'],
  ['fastapi', 'uvicorn app:app --uds app.sock', '--forwarded-allow-ips'],
  ['django', 'gunicorn app:application --no-control-socket --bind unix:app.sock', 'NUM_PROXIES'],
] as const)(
  '%s on a Unix socket has one limit for all, and logs the remedy once',
  async ([name, server, remedy], { skip }) => {
    skip(noPython !== undefined, noPython)
    const { instance, project } = await start(name, server)
    const send = (path: string) => statusOf({ socketPath: join(project, 'app.sock') }, path)
    await expect.poll(() => send('/health')).toBe(200)

    expect([await send('/api'), await send('/api'), await send('/api')]).toEqual([200, 200, 429])
    await expect
      .poll(() => instance.log.match(/no client address.*/g))
      .toEqual([expect.stringContaining(remedy)])
  },
)

/** The test is the proxy. It connects from this address, which uvicorn does not trust by default. */
const PROXY = '127.0.0.2'
const FIX = 'from werkzeug.middleware.proxy_fix import ProxyFix\n'
const GUNICORN = 'gunicorn --no-control-socket --bind 127.0.0.1:PORT'

/** Three requests of one visitor, who invents addresses, and one of another visitor. */
async function visit(name: string, server: string, addition = '') {
  const [port] = await freePorts(1)
  const started = await start(name, server.replace('PORT', `${port}`), addition)
  const address = { host: '127.0.0.1', port, localAddress: PROXY }
  await expect.poll(() => statusOf(address, '/health')).toBe(200)
  const statuses = []
  for (const [invented, visitor] of [7, 7, 7, 8].entries()) {
    const fields = { 'x-forwarded-for': `192.0.2.${invented}, 203.0.113.${visitor}` }
    statuses.push(await statusOf(address, '/api', fields))
  }
  return { ...started, statuses }
}

test.for([
  [
    'fastapi',
    'uvicorn app:app --port PORT',
    '--forwarded-allow-ips',
    ` --forwarded-allow-ips ${PROXY}`,
    '',
  ],
  [
    'flask',
    `${GUNICORN} app:app`,
    'ProxyFix',
    '',
    `${FIX}app.wsgi_app = ProxyFix(app.wsgi_app, x_for=1)`,
  ],
  [
    'django',
    `${GUNICORN} app:application`,
    'NUM_PROXIES',
    '',
    'settings.REST_FRAMEWORK = {"NUM_PROXIES": 1}\nfrom rest_framework.settings import api_settings\napi_settings.reload()',
  ],
  [
    'django',
    `${GUNICORN} app:application`,
    'NUM_PROXIES',
    '',
    `${FIX}application = ProxyFix(application, x_for=1)`,
  ],
] as const)(
  '%s behind a proxy reports it, and with the remedy no visitor chooses its address',
  async ([name, server, remedy, flags, addition], { skip }) => {
    skip(noPython !== undefined, noPython)
    const { statuses, instance, url } = await visit(name, server)
    expect(statuses).toEqual([200, 200, 429, 429])
    await expect
      .poll(() => instance.log.match(/header of a proxy.*/g))
      .toEqual([expect.stringContaining(remedy)])
    await expect
      .poll(async () => (await fetch(`${url}/metrics`)).text())
      .toMatch(/^rate_limiter_untrusted_proxy_requests_total\S* [1-4]$/m)

    const trusting = await visit(name, server + flags, addition)
    expect(trusting.statuses).toEqual([200, 200, 429, 200])
    expect(trusting.instance.log).not.toContain('header of a proxy')
  },
)

test('uvicorn does not start with an invalid option of the middleware', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  const addition = 'app.add_middleware(RateLimitMiddleware, weir, "api", on_failure="close")'
  const { instance } = await start('fastapi', 'uvicorn app:app --uds app.sock', addition)
  await expect.poll(() => instance.log).toMatch(/not 'close'.*startup failed/s)
})
