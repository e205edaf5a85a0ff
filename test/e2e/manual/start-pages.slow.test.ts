import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { startWeir, WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { runInShell } from '../../support/manual/first-steps.ts'
import {
  type DevNode,
  example,
  examplesOf,
  followReadme,
  killOwner,
  patternOf,
  startApplication,
  withPortsOf,
} from '../../support/manual/page-examples.ts'
import { endNode, stopProcess } from '../../support/processes/real-node.ts'
import { repository } from '../../support/repository-copy.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

// The examples of the pages that a new user reads first. `npm start` builds, and then runs
// `weir dev`; first-steps.nightly.test.ts also follows the README in a fresh clone.

const { folder: project, write } = temporaryFolder()

beforeAll(() => {
  const modules = join(project, 'node_modules')
  mkdirSync(modules)
  symlinkSync(repository, join(modules, 'weir'), 'dir')
  for (const name of ['express', 'fastify']) {
    symlinkSync(join(repository, 'node_modules', name), join(modules, name), 'dir')
  }
})

async function startDev(...flags: readonly string[]): Promise<readonly DevNode[]> {
  const dev = await startWeir<{ nodes: DevNode[] }>(['dev', '--json', '--port', '0', ...flags])
  onTestFinished(() => stopProcess(dev.process, 'SIGTERM'))
  return dev.announcement.nodes
}

test('the application of the README has one limit, also after a restart and a kill', async () => {
  await followReadme(await startDev(), project)
})

test('each step of the first limit prints what the page shows', async () => {
  const page = 'docs/start/first-limit.md'
  const [start, ...commands] = examplesOf(page, 'sh')
  const outputs = examplesOf(page, 'text')
  expect(start).toBe('npm start -- --rules rules.yaml\n')
  expect([commands.length, outputs.length]).toEqual([5, 5])

  let nodes = await startDev('--rules', write('rules.yaml', examplesOf(page, 'yaml').join('')))
  for (const [index, command] of commands.entries()) {
    if (index === commands.length - 1) nodes = await killOwner(nodes, 'exports', 'alice', 3)
    const [listen, admin] = [nodes[0]?.http, nodes[0]?.admin].map((url = '') => new URL(url).host)
    const weir = `WEIR_LISTEN=${listen} WEIR_ADMIN=${admin} '${process.execPath}' '${WEIR_COMMAND}'`
    const line = withPortsOf(nodes, command).replace('npx weir', weir)
    // An answer in JSON has no line break at its end.
    expect(`${await runInShell(line)}\n`).toMatch(patternOf(outputs[index] ?? ''))
  }
})

test('the applications for Express and Fastify refuse the 21st request', async () => {
  const page = 'docs/applications/node.md'
  const rules = write('rules.yaml', examplesOf(page, 'yaml').join(''))
  const nodes = await startDev('--nodes', '1', '--rules', rules)
  const programs = examplesOf(page, 'js').filter((code) => code.includes('app.listen('))
  expect(programs).toHaveLength(2)

  for (const code of programs) {
    const { port } = await startApplication(code, nodes, project)
    const get = (path: string) => fetch(`http://127.0.0.1:${port}${path}`)
    for (let request = 1; request <= 20; request += 1) {
      const response = await get('/api')
      expect([await response.text(), response.headers.has('ratelimit')]).toEqual(['hello', true])
    }
    const refused = await get('/api')
    expect([refused.status, refused.headers.has('retry-after')]).toEqual([429, true])
    expect(await (await get('/health')).text()).toBe('fine')
    const reset = `reset --admin ${nodes[0]?.admin} --rule api --key 127.0.0.1/32`
    await runInShell(`'${process.execPath}' '${WEIR_COMMAND}' ${reset}`)
  }
})

test('the API on Kubernetes limits users, anonymous callers and logins', async () => {
  const page = 'docs/start/api-on-kubernetes.md'
  // No limit refills during the test.
  const rules = stringify(parse(example(page, 'yaml')).weir.rules).replace(/\/[mh]\b/g, '/d')
  const nodes = await startDev('--nodes', '1', '--rules', write('rules.yaml', rules))
  const application = await startApplication(example(page, 'js'), nodes, project)
  const statuses = async (
    count: number,
    path: string,
    address: string,
    { key = '', user = '' } = {},
  ) => {
    const headers = {
      'x-forwarded-for': address,
      'x-api-key': key,
      'content-type': 'application/json',
    }
    const login = path === '/login' && { method: 'POST', body: JSON.stringify({ user }) }
    const counts: Record<number, number> = {}
    for (let request = 0; request < count; request++) {
      const { status } = await fetch(`http://127.0.0.1:${application.port}${path}`, {
        headers,
        ...login,
      })
      counts[status] = (counts[status] ?? 0) + 1
    }
    return counts
  }

  expect(await statuses(32, '/', '192.0.2.1', { key: 'invented' })).toEqual({ 200: 30, 429: 2 })
  expect(await statuses(102, '/', '192.0.2.1', { key: 'secret-1' })).toEqual({ 200: 100, 429: 2 })
  expect(await statuses(6, '/login', '192.0.2.2', { user: 'ada' })).toEqual({ 401: 5, 429: 1 })
  expect(await statuses(1, '/login', '192.0.2.2', { user: 'Ada' })).toEqual({ 429: 1 })
  expect(await statuses(1, '/login', '192.0.2.3', { user: 'ada' })).toEqual({ 401: 1 })

  for (const { pid } of nodes) process.kill(pid, 'SIGKILL')
  expect(await statuses(1, '/', '192.0.2.1')).toEqual({ 200: 1 })
  expect(await statuses(1, '/login', '192.0.2.4', { user: 'ada' })).toEqual({ 503: 1 })
  expect(await endNode(application, 'SIGTERM')).toBe(0)
})
