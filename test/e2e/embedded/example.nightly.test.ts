import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { copyFileSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, type TestContext, test } from 'vitest'
import { findRedis } from '../../../bench/harness/redis-server.ts'
import { currentRelease } from '../../../src/base/release.ts'
import type { ClusterStatus } from '../../../src/index.ts'
import { packedWeir, runIn } from '../../applications/install.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { readRepositoryFile } from '../../deploy/read-file.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { example, lineOf } from '../../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { startNode, stopProcess, within } from '../../support/processes/real-node.ts'
import { folderOfTest, temporaryFolder } from '../../support/temporary-folder.ts'
import { Customers, QUOTA, withSmallQuota } from './customers.ts'

// The application of the manual, installed from the tarball. test/e2e/kubernetes/ deploys the same one.

const PAGE = 'docs/start/inside-node.md'
const APPLICATION = example(PAGE, 'js')
const PM2_COMMANDS = example(PAGE, 'sh', 'pm2 reload')
const LONG = { timeout: 300_000 }
const project = temporaryFolder()

function shell(command: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const PATH = `${join(project.folder, 'node_modules/.bin')}:${process.env.PATH}`
  return runIn(project.folder, ['sh', '-c', command], { PATH, ...variables })
}

beforeAll(async () => {
  project.write('package.json', '{}')
  copyFileSync(await packedWeir(), join(project.folder, `weir-${currentRelease()}.tgz`))
  await shell(example(PAGE, 'sh', 'npm install'))
  await shell('npm install --no-audit --no-fund pm2 esbuild')
  await shell('npm install express-rate-limit rate-limit-redis rate-limiter-flexible ioredis')
}, 600_000)

function isListening(port: number): Promise<boolean> {
  return fetch(`http://127.0.0.1:${port}`).then(Boolean, () => false)
}

async function startApplication(file: string, variables: NodeJS.ProcessEnv = {}) {
  const [port = 0] = await freePorts(1)
  const env = { ...process.env, ...variables, PORT: `${port}` }
  const child = spawn(process.execPath, [file], { env, stdio: ['ignore', 'ignore', 'inherit'] })
  onTestFinished(() => stopProcess(child, 'SIGKILL'))
  await within(PATIENCE_MS, () => isListening(port))
  return { child, port }
}

async function expectExact(customers: Customers, { annotate }: TestContext): Promise<void> {
  const { requests, failures, admitted } = customers
  const inexact = await customers.findInexactKeys()
  await annotate(
    `${failures.length} of ${requests} requests failed; ${admitted.size - inexact.length} of ${admitted.size} keys got exactly their quota`,
  )
  expect({ failures, inexact }).toEqual({ failures: [], inexact: [] })
  expect(admitted.size).toBeGreaterThan(3)
}

test('it has at most 30 lines, and refuses the 101st request', async () => {
  expect(APPLICATION.trimEnd().split('\n').length).toBeLessThanOrEqual(30)
  const { port, child } = await startApplication(project.write('app.mjs', APPLICATION))
  const curl = example(PAGE, 'sh', 'curl').replace('localhost:3000', `127.0.0.1:${port}`)
  expect(await shell(curl)).toMatch(/^HTTP\/1.1 200/)
  const customers = new Customers(port)
  while ((await customers.send('bob', true)) === 200);
  // The bucket refills meanwhile.
  expect(customers.admitted.get('bob')).toBeGreaterThanOrEqual(100)
  expect(customers.failures).toEqual([])
  await stopProcess(child, 'SIGTERM')
  expect(child.exitCode).toBe(0)
})

test.for([
  ['the commands of the page', lineOf(PM2_COMMANDS, 'pm2 start')],
  ['the default times of PM2', 'pm2 start app.mjs --instances 4'],
] as const)('with %s, reloads lose no request and no count', LONG, async ([, start], context) => {
  project.write('app.mjs', withSmallQuota(APPLICATION))
  const [port = 0] = await freePorts(1)
  const { folder: PM2_HOME } = folderOfTest()
  const variables = {
    PM2_HOME,
    PM2_DISABLE_VERSION_CHECK: 'true',
    PM2_DISCRETE_MODE: 'true',
    PORT: `${port}`,
  }
  const pm2 = (command: string) => shell(command, variables)
  const pids = async () => (await pm2('pm2 pid app')).trim().split('\n')
  onTestFinished(async () => void (await pm2('pm2 kill')))
  await pm2(start)
  await within(PATIENCE_MS, () => isListening(port))
  const customers = new Customers(port)
  const seen = new Set(await pids())
  await customers.sendDuring(async () => {
    for (let reload = 0; reload < 3; reload++) {
      await pm2(lineOf(PM2_COMMANDS, 'pm2 reload'))
      for (const pid of await pids()) seen.add(pid)
    }
  })
  expect(seen.size).toBe(16)
  await expectExact(customers, context)
  const logs = readdirSync(join(PM2_HOME, 'logs')).filter((name) => name.includes('error'))
  expect(logs.map((name) => readFileSync(join(PM2_HOME, 'logs', name), 'utf8')).join('')).toBe('')
})

test(
  'bundled, it is one cluster with sidecars, in which each kind replaces the other',
  LONG,
  async (context) => {
    const { folder, write } = folderOfTest()
    project.write('app.mjs', withSmallQuota(APPLICATION))
    const bundle = join(folder, 'app.mjs')
    // Express needs `require` in a bundled ES module.
    const banner = `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url)`
    await shell(
      `esbuild app.mjs --bundle --platform=node --format=esm --minify --banner:js="${banner}" --outfile=${bundle}`,
    )
    const WEIR_SECRET = randomBytes(32).toString('hex')
    const limits = `[{ rate: 100/m }, { rate: ${QUOTA}/month }]`
    const files = [
      ['--rules', write('rules.yaml', `version: 1\nrules: [{ name: api, limits: ${limits} }]`)],
      ['--secret-file', write('secret', WEIR_SECRET)],
      ...['--listen', '--admin', '--peer-listen'].map((flag) => [flag, '127.0.0.1:0']),
    ].flat()
    const startSidecar = async (name: string, seeds = 'none') => {
      const sidecar = await startNode(name, [...files, '--seeds', seeds])
      onTestFinished(() => stopProcess(sidecar.process, 'SIGKILL'))
      await within(PATIENCE_MS, async () => (await fetch(`${sidecar.admin}/readyz`)).ok)
      return sidecar
    }
    const first = await startSidecar('first')
    const variables = { WEIR_SECRET, WEIR_SEEDS: first.peer[0] }
    const applications = [
      await startApplication(bundle, variables),
      await startApplication(bundle, variables),
    ]
    const customers = new Customers(...applications.map(({ port }) => port))
    const second = await startSidecar('second', first.peer[0])
    const { members } = await fetchJson<ClusterStatus>(`${second.admin}/api/v1/cluster`)
    expect(members.map(({ state, release }) => [state, release])).toEqual(
      Array(4).fill(['active', currentRelease()]),
    )
    // A busy machine gets warnings.
    const doctor = await shell(`weir doctor --admin ${second.admin} || true`)
    expect(doctor).toContain('all 3 other members are linked')
    expect(doctor).not.toContain('FAIL')
    await customers.sendDuring(async () => {
      await expect.poll(() => customers.requests).toBeGreaterThan(200)
      await stopProcess(first.process, 'SIGTERM')
      await startSidecar('third', second.peer[0])
      await stopProcess(second.process, 'SIGTERM')
    })
    await expectExact(customers, context)
  },
)

test(
  'the table beside the libraries for Redis counts applications that work',
  LONG,
  async ({ skip }) => {
    const found = findRedis()
    if (found !== true) return skip(found)
    const [port] = await freePorts(1)
    const redis = spawn(
      'redis-server',
      ['--port', `${port}`, '--bind', '127.0.0.1', '--save', ''],
      { stdio: 'ignore' },
    )
    onTestFinished(() => stopProcess(redis, 'SIGKILL'))
    const others = ['express-rate-limit', 'rate-limiter-flexible'].map((name) =>
      readRepositoryFile(`test/e2e/embedded/alternatives/${name}.mjs`),
    )
    for (const [index, code] of others.entries()) {
      const start = () =>
        startApplication(project.write('other.mjs', code), {
          REDIS_URL: `redis://127.0.0.1:${port}/${index}`,
        })
      const customers = new Customers((await start()).port, (await start()).port)
      while ((await customers.send('alice')) === 200);
      expect([customers.admitted.get('alice'), customers.failures]).toEqual([100, []])
    }
    const row = (title: string, pattern: RegExp) =>
      `| ${title} | ${[APPLICATION, ...others].map((code) => new Set(code.matchAll(pattern).map((it) => it[1] ?? it.index)).size).join(' | ')} |`
    const rows = [
      row('lines of code', /^ *(?!\/\/)\S/gm),
      row('packages besides Express', /from '(?!express'|node:)([^/']+)/g),
      row('variables', /process\.env\.(?!PORT)(\w+)/g),
    ]
    expect(readRepositoryFile('docs/start/is-weir-for-me.md')).toContain(rows.join('\n'))
  },
)
