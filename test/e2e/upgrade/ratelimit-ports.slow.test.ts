import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { isRunning, WEIR_COMMAND, withoutOptions } from '../../../bench/harness/weir-process.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { outputOf } from '../../cli/command-output.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

const LIMITS = `domain: shop
descriptors: [{ key: user, rate_limit: { unit: year, requests_per_unit: 4 } }]
`
const CALL = { domain: 'shop', descriptors: [{ entries: [{ key: 'user', value: 'ann' }] }] }
const CHECK = { rule: 'shop.user.year', key: 'ann', cost: 1 }

const READS = [
  '/livez',
  '/readyz',
  '/readyz?verbose',
  '/healthcheck',
  '/metrics',
  // The value of `PROMETHEUS_PATH`.
  '/stats',
]

async function startRatelimit(command: string, variables: Readonly<Record<string, string>> = {}) {
  const { folder, write } = folderOfTest()
  write('config/shop.yaml', LIMITS)
  const [port, grpc, debug, metrics] = await freePorts(4)
  const env = {
    ...withoutOptions(process.env),
    RUNTIME_ROOT: folder,
    HOST: '127.0.0.1',
    PORT: `${port}`,
    GRPC_HOST: '127.0.0.1',
    GRPC_PORT: `${grpc}`,
    DEBUG_PORT: `${debug}`,
    USE_PROMETHEUS: 'true',
    PROMETHEUS_ADDR: `127.0.0.1:${metrics}`,
    PROMETHEUS_PATH: '/stats',
    ...variables,
  }
  const child = spawn(process.execPath, [command, 'ratelimit'], {
    env,
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  onTestFinished(async () => {
    if (isRunning(child) && child.kill('SIGKILL')) await once(child, 'exit')
  })
  const log: string[] = []
  child.stderr.on('data', (text) => log.push(`${text}`))
  await expect.poll(() => log.join('')).toContain('"event":"started"')
  const urls = { PORT: `http://127.0.0.1:${port}`, PROMETHEUS_ADDR: `http://127.0.0.1:${metrics}` }
  await expect.poll(async () => (await fetch(`http://127.0.0.1:${debug}/readyz`)).ok).toBe(true)
  return { child, urls, log }
}

function post(url: string, body: object): Promise<Response> {
  const headers = { 'content-type': 'application/json' }
  return fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
}

/** Status, media type and body of each request whose path exists at its port. */
async function probe(urls: Readonly<Record<string, string>>): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {}
  for (const [name, url] of Object.entries(urls)) {
    for (const path of [...READS, '/json']) {
      const response = await (path === '/json' ? post(url + path, CALL) : fetch(url + path))
      const text = await response.text()
      if (response.status === 404) continue
      // Metrics and the time until the reset differ in each run.
      const body =
        /^# TYPE rate_limiter_latency_seconds histogram$|"overallCode":"\w+"/m.exec(text)?.[0] ??
        text
      const type = response.headers.get('content-type')?.replace('; charset=utf-8', '')
      found[`${name} ${path}`] = [response.status, type, body]
    }
  }
  return found
}

test('weir ratelimit answers probes and scrapers as the previous release does', {
  timeout: 600_000,
}, async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const probeOf = async (command: string) => probe((await startRatelimit(command)).urls)
  const released = await probeOf(releasedCommand())
  expect(Object.keys(released)).toHaveLength(12)
  expect(await probeOf(WEIR_COMMAND)).toEqual(released)
})

test('its ports do not serve /v1/, and the response and the log say what to do', async () => {
  const { urls, log } = await startRatelimit(WEIR_COMMAND)
  for (const url of Object.values(urls)) {
    for (const path of ['/v1/check', '/v1/refund', '/v1/penalty']) {
      const response = await post(url + path, CHECK)
      const detail = expect.stringContaining('set WEIR_LISTEN to a further address')
      expect([response.status, await response.json()]).toMatchObject([404, { detail }])
    }
  }
  await expect.poll(() => log.join('').match(/"api_not_served".*WEIR_LISTEN/g)).toHaveLength(2)
})

test('a node that stops is alive, but not ready', async () => {
  const { child, urls } = await startRatelimit(WEIR_COMMAND, { WEIR_DRAIN_MS: '60000' })
  child.kill('SIGTERM')
  for (const url of Object.values(urls)) {
    await expect.poll(async () => (await fetch(`${url}/readyz`)).status).toBe(503)
    expect((await fetch(`${url}/livez`)).status).toBe(200)
  }
})

test('the health check of the image fails while a ready node has no limits', async () => {
  const { urls } = await startRatelimit(WEIR_COMMAND, {
    HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED: 'true',
    RUNTIME_APPDIRECTORY: 'missing',
  })
  await expect.poll(async () => (await fetch(`${urls.PORT}/readyz`)).status).toBe(200)
  expect((await outputOf('doctor', '--ready', '--admin', urls.PORT))[0]).toBe('unwell')
})
