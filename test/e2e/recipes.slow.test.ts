import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { freePort, isListening } from '../../bench/harness/program.ts'
import { createNode, type WeirNode } from '../../src/index.ts'
import { sendJson } from '../support/json-requests.ts'
import { SMALL_TABLES } from '../support/nodes.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { PatientClock } from '../support/patient-clock.ts'
import { Program } from '../support/proxy-program.ts'
import { reachedMembers } from '../support/real-cluster.ts'
import { within } from '../support/real-node.ts'
import { repository } from '../support/repository-copy.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

// Runs the code of docs/recipes.md on two servers, each with its sidecar. Requests alternate between
// them, so each limit must be one for both.

const page = readFileSync(join(repository, 'docs/recipes.md'), 'utf8')
const [express = '', fastify = ''] = page.split('## The same with Fastify')
const { folder: project, write } = temporaryFolder()

function blocks(text: string, language: string): string {
  const found = [...text.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'))]
  return found.map(([, code]) => code).join('\n')
}

/** Instead of `weir/client`: asks the sidecar of its server, and waits for it on a busy machine. */
const CLIENT = `
import { createClient as create } from 'weir/client'

export function createClient(options) {
  return create({ ...options, url: process.argv[3], deadlineMs: ${PATIENCE_MS} })
}`

/** Starts the job of the recipes. */
const SUMMARY = `app.get('/summary', async (request, response) => {
  response.send(await summarise(apiKey(request), 'a long text'))
})
`

beforeAll(() => {
  mkdirSync(join(project, 'node_modules/@types'), { recursive: true })
  symlinkSync(repository, join(project, 'node_modules/weir'), 'dir')
  for (const name of ['express', 'fastify', '@types/node', '@types/express']) {
    symlinkSync(join(repository, 'node_modules', name), join(project, 'node_modules', name), 'dir')
  }
  write('package.json', '{ "type": "module" }')
  write('client.js', CLIENT)
  write('Express.ts', blocks(express, 'ts'))
  write('Fastify.ts', blocks(fastify, 'ts'))
  const tsc = join(repository, 'node_modules/typescript/bin/tsc')
  const flags = ['--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node']
  const files = ['Express.ts', 'Fastify.ts']
  execFileSync(process.execPath, [tsc, ...flags, '--skipLibCheck', ...files], {
    cwd: project,
    encoding: 'utf8',
  })
  for (const name of ['Express.js', 'Fastify.js']) {
    const code = readFileSync(join(project, name), 'utf8')
      .replace("'weir/client'", "'./client.js'")
      .replace('3000', 'Number(process.argv[2])')
      .replace('app.listen(', `${name === 'Express.js' ? SUMMARY : ''}$&`)
    write(name, code)
  }
})

type Headers = Record<string, string>

/** Two servers, each with the application of the recipes and a sidecar. */
class Servers {
  readonly #sidecars: WeirNode[] = []
  readonly #applications: Program[] = []
  readonly #urls: string[] = []
  #turn = 0

  async start(framework: string): Promise<void> {
    // In this process, because an owner that is late would change what the tests count.
    const options = {
      ...SMALL_TABLES,
      rules: parse(blocks(express, 'yaml')),
      clock: new PatientClock(),
    }
    const first = await createNode({ ...options, name: 'n1', cluster: {} })
    const cluster = { seeds: first.peerAddresses }
    this.#sidecars.push(first, await createNode({ ...options, name: 'n2', cluster }))
    for (const sidecar of this.#sidecars) {
      await within(PATIENCE_MS, async () => reachedMembers(sidecar.cluster()) === 2)
      const port = await freePort()
      const words = [`${framework}.js`, `${port}`, await sidecar.listen('127.0.0.1:0')]
      const application = new Program(process.execPath, words, project)
      this.#applications.push(application)
      await within(PATIENCE_MS, () => isListening(port))
      this.#urls.push(`http://127.0.0.1:${port}`)
    }
  }

  async stop(): Promise<void> {
    for (const application of this.#applications) await application.stop()
    await Promise.all(this.#sidecars.map((sidecar) => sidecar.close()))
  }

  async get(path: string, headers: Headers): Promise<number> {
    return (await fetch(this.#nextUrl() + path, { headers })).status
  }

  async post(path: string, body: object, headers: Headers = {}): Promise<number> {
    return (await sendJson(this.#nextUrl() + path, body, headers)).status
  }

  #nextUrl(): string {
    return this.#urls[this.#turn++ % this.#urls.length] as string
  }
}

/** The number of requests that pass before the first is denied. */
async function passed(send: () => Promise<number>): Promise<number> {
  for (let count = 0; count < 70; count++) if ((await send()) === 429) return count
  return Number.POSITIVE_INFINITY
}

describe.each(['Express', 'Fastify'])('the recipes with %s on two servers', (framework) => {
  const servers = new Servers()
  const get = servers.get.bind(servers)
  const post = servers.post.bind(servers)
  beforeAll(() => servers.start(framework))
  afterAll(() => servers.stop())

  test('limit each user', async () => {
    expect(await get('/user', { 'x-api-key': 'invented' })).toBe(401)
    expect(await passed(() => get('/user', { 'x-api-key': 'key-1' }))).toBe(20)
    expect(await get('/user', { 'x-api-key': 'key-2' })).toBe(200)
  })

  test('limit each address behind a proxy', async () => {
    const from = (address: string) => get('/address', { 'x-forwarded-for': address })
    expect(await passed(() => from('203.0.113.1'))).toBe(20)
    expect(await from('203.0.113.2')).toBe(200)
    // The client invents the first address, and the proxy adds the real one.
    expect(await from('203.0.113.3, 203.0.113.1')).toBe(429)
  })

  test('give each plan its limit', async () => {
    expect(await passed(() => get('/plan', { 'x-api-key': 'key-1' }))).toBe(10)
    expect(await passed(() => get('/plan', { 'x-api-key': 'key-3' }))).toBe(
      Number.POSITIVE_INFINITY,
    )
  })

  test('limit logins by user and address', async () => {
    const login = (user: string, address: string) =>
      post('/login', { user, password: 'guess' }, { 'x-forwarded-for': address })
    expect(await passed(() => login('Alice', '203.0.113.1'))).toBe(5)
    expect(await login('alice', '203.0.113.1')).toBe(429)
    expect(await login('alice', '203.0.113.2')).toBe(401)
    let user = 0
    expect(await passed(() => login(`user-${user++}`, '203.0.113.3'))).toBe(20)
  })

  test('count only failed logins', async () => {
    const signIn = (password: string) => post('/sign-in', { user: 'bob', password })
    for (let sent = 0; sent < 10; sent++) expect(await signIn('secret')).toBe(200)
    const guesses = await Promise.all(Array.from({ length: 20 }, () => signIn('guess')))
    expect(guesses.filter((status) => status === 401)).toHaveLength(5)
    expect(await signIn('secret')).toBe(429)
  })

  test.each(['/login', '/sign-in'])('%s counts all IPv6 addresses of a client', async (path) => {
    let sent = 0
    const guess = () => {
      const headers = { 'x-forwarded-for': `2001:db8::${sent++}` }
      return post(path, { user: `carol${path}`, password: 'guess' }, headers)
    }
    expect(await passed(guess)).toBe(5)
  })

  test('count the tokens that a language model has used', async () => {
    const chat = async () => {
      const ask = () => post('/chat', { prompt: 'hello' }, { 'x-api-key': 'key-2' })
      let status = await ask()
      // The other server may not have returned the tokens of the last request yet.
      for (let repeated = 0; status === 429 && repeated < 30; repeated++) {
        await delay(100)
        status = await ask()
      }
      return status
    }
    // 10,000 tokens with 100 for each answer, while 4,000 are reserved.
    expect(await passed(chat)).toBe(61)
  })

  test('a job reserves and settles tokens', async ({ skip }) => {
    skip(framework !== 'Express', 'only the first recipes show it')
    for (let sent = 0; sent < 5; sent++) {
      expect(await get('/summary', { 'x-api-key': 'job' })).toBe(200)
    }
  })
})
