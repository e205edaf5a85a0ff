import { randomUUID } from 'node:crypto'
import { symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { build } from 'rolldown'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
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

test.each(DATES)('a worker of %s limits each address, while a node is stopped', async (date) => {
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

  const token = randomUUID()
  const cluster = await clusterOfTest(1, RULES, ['--data-token-file', write('token', token)])
  const [port = 0, stopped] = await freePorts(2)
  const urls = `http://127.0.0.1:${stopped},${cluster.named('n1').url}`
  const workerd: string = createRequire(input)('workerd').default
  const config = write('config.capnp', configOf(port, urls, token, date))
  const worker = new Program(workerd, ['serve', config], folder)
  onTestFinished(() => worker.stop('SIGKILL'))
  await worker.listening(port)

  const from = (address: string) =>
    fetch(`http://127.0.0.1:${port}/`, { headers: { 'cf-connecting-ip': address } })
  for (let request = 1; request <= 5; request += 1) {
    const response = await from('192.0.2.1')
    expect([await response.text(), response.headers.has('ratelimit')]).toEqual(['hello', true])
  }
  const refused = await from('192.0.2.1')
  expect([refused.status, refused.headers.has('retry-after')]).toEqual([429, true])
  expect((await from('192.0.2.2')).status).toBe(200)
})
