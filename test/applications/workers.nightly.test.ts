import { randomUUID } from 'node:crypto'
import { symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { build } from 'rolldown'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { RecordingProxy } from '../clients/recording-proxy.ts'
import { example } from '../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { clusterOfTest } from '../support/processes/test-clusters.ts'
import { Program } from '../support/proxies/proxy-program.ts'
import { repository } from '../support/repository-copy.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { runIn } from './install.ts'

// The example for Cloudflare Workers in workerd, their runtime, without its compatibility with Node.

const RULES = 'version: 1\nrules: [{ name: api, limits: [{ rate: 5/h }] }]'

/** The worker can reach only this machine. */
const configOf = (port: number, urls: string, token: string, date: string) => `
using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "internet", network = (allow = ["local"])),
    (name = "main", worker = (
      modules = [(name = "bundle.js", esModule = embed "bundle.js")],
      compatibilityDate = "${date}",
      bindings = [(name = "WEIR_URL", text = "${urls}"), (name = "WEIR_TOKEN", text = "${token}")],
    )),
  ],
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")],
);`

/** Before 2024-11-11, `fetch` throws on the field `cache`. */
const DATES = ['2023-01-01', '2025-06-01']

/** Returns a function that sends a request from an address. */
async function startWorker(urls: string, token: string, date: string) {
  const { folder, write } = folderOfTest()
  write('package.json', '{}')
  await runIn(folder, [
    'npm',
    'install',
    '--no-audit',
    '--no-fund',
    '--ignore-scripts',
    'workerd@1',
  ])
  symlinkSync(repository, join(folder, 'node_modules/weir'), 'dir')
  const code = example('docs/applications/fetch.md', 'js', 'cloudflare:workers')
  const patient = code.replace('onFailure:', `deadlineMs: ${PATIENCE_MS}, onFailure:`)
  const input = write('worker.js', patient)
  const output = { file: join(folder, 'bundle.js') }
  await build({ input, output, platform: 'browser', external: ['cloudflare:workers'] })

  const [port = 0] = await freePorts(1)
  const workerd: string = createRequire(input)('workerd').default
  const config = write('config.capnp', configOf(port, urls, token, date))
  const worker = new Program(workerd, ['serve', config], folder)
  onTestFinished(() => worker.stop('SIGKILL'))
  await worker.listening(port)

  return (address: string) =>
    fetch(`http://127.0.0.1:${port}/`, { headers: { 'cf-connecting-ip': address } })
}

test.each(DATES)('a worker of %s limits each address, while a node is stopped', async (date) => {
  const token = randomUUID()
  const tokenFile = folderOfTest().write('token', token)
  const cluster = await clusterOfTest(1, RULES, ['--data-token-file', tokenFile])
  const [stopped] = await freePorts(1)
  const urls = `http://127.0.0.1:${stopped},${cluster.named('n1').url}`
  const from = await startWorker(urls, token, date)
  for (let request = 1; request <= 5; request += 1) {
    const response = await from('192.0.2.1')
    expect([await response.text(), response.headers.has('ratelimit')]).toEqual(['hello', true])
  }
  const refused = await from('192.0.2.1')
  expect([refused.status, refused.headers.has('retry-after')]).toEqual([429, true])
  expect((await from('192.0.2.2')).status).toBe(200)
})

test('the failures of a worker reach the node, although it ends with each response', async () => {
  const { url } = (await clusterOfTest(1, RULES)).named('n1')
  const proxy = await RecordingProxy.start(url)
  const from = await startWorker(proxy.url, randomUUID(), '2025-06-01')
  proxy.behaviour = { status: 502, body: 'Bad Gateway' }
  for (let request = 1; request <= 4; request += 1) await from('192.0.2.1')
  proxy.behaviour = 'forward'
  expect((await from('192.0.2.1')).headers.has('ratelimit')).toBe(true)
  const metrics = await (await fetch(`${url}/metrics`)).text()
  expect(/^rate_limiter_client_failures_total (.*)$/m.exec(metrics)?.[1]).toBe('4')
})
