import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { parse } from 'yaml'
import { freePort, isListening } from '../../../bench/harness/program.ts'
import { sendJson } from '../../support/http/json-requests.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { compileRecipes, RECIPE_RULES } from '../../support/manual/recipes.ts'
import { ToyProvider } from '../../support/manual/toy-provider.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { PatientClock } from '../../support/patient-clock.ts'
import { reachedMembers } from '../../support/processes/real-cluster.ts'
import { within } from '../../support/processes/real-node.ts'
import { Program } from '../../support/proxies/proxy-program.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

// Runs the code of docs/tasks/recipes.md on two servers, each with its sidecar. Requests alternate between
// them, so each limit must be one for both.

const { folder: project, write } = temporaryFolder()

/** Instead of `weir/client`: asks the sidecar of its server, and waits for it on a busy machine. */
const CLIENT = `
import { createClient as create } from 'weir/client'

export function createClient(options) {
  return create({ ...options, url: process.env.WEIR_URL ?? process.argv[3], deadlineMs: ${PATIENCE_MS} })
}`

/** Starts the job of the recipes. */
const SUMMARY = `app.get('/summary', async (request, response) => {
  response.send(await summarise(request.get('x-api-key'), request.get('x-text') ?? 'a long text'))
})
`

/** Lets a test be the language model: a prompt that is a URL is answered after a call to it. */
const MODEL = `const answer = async (prompt) => {
  const isFailed = prompt.startsWith('http:') && !(await fetch(prompt, { method: 'POST' })).ok
  if (isFailed) throw new Error('The model has failed.')
  return answerAtOnce(prompt)
}
const answerAtOnce = `

beforeAll(() => {
  compileRecipes(project, ['Express', 'Fastify', 'Provider'])
  write('client.js', CLIENT)
  for (const name of ['Express.js', 'Fastify.js', 'Provider.js']) {
    const code = readFileSync(join(project, name), 'utf8')
      .replace("'weir/client'", "'./client.js'")
      .replace('3000', 'Number(process.argv[2])')
      .replace('const answer = ', MODEL)
      .replace('app.listen(', `${name === 'Express.js' ? SUMMARY : ''}$&`)
    write(name, code)
  }
})

type Headers = Record<string, string>

/** Servers, each with the application of the recipes and a sidecar. */
class Servers {
  readonly clock = new PatientClock()
  readonly #sidecars: TestNode[] = []
  readonly #applications: Program[] = []
  readonly #urls: string[] = []
  #turn = 0

  async start(framework: string, count: 1 | 2 = 2): Promise<void> {
    // In this process, because an owner that is late would change what the tests count.
    const options = {
      // The limit per minute would refill during a test.
      rules: parse(RECIPE_RULES.Express.replace('100/m }', '100/d }')),
      clock: this.clock,
    }
    const first = await startTestNode({ ...options, name: 'n1', cluster: {} })
    const cluster = { seeds: first.peerAddresses }
    this.#sidecars.push(first)
    if (count === 2) this.#sidecars.push(await startTestNode({ ...options, name: 'n2', cluster }))
    for (const sidecar of this.#sidecars) {
      await within(PATIENCE_MS, async () => reachedMembers(sidecar.cluster()) === count)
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

async function providerOfTest(respond: ToyProvider['respond']): Promise<ToyProvider> {
  const provider = await ToyProvider.start(respond)
  onTestFinished(() => provider.close())
  return provider
}

/** The number of requests that pass before the first is denied. */
async function passed(send: () => Promise<number>): Promise<number> {
  for (let count = 0; count < 150; count++) if ((await send()) === 429) return count
  return Number.POSITIVE_INFINITY
}

describe.each(['Express', 'Fastify'])('the recipes with %s on two servers', (framework) => {
  const servers = new Servers()
  const get = servers.get.bind(servers)
  const post = servers.post.bind(servers)
  beforeAll(() => servers.start(framework))
  afterAll(() => servers.stop())

  test('limit the user if signed in, otherwise the address', async () => {
    const ask = (key: string, address: string) =>
      get('/api', { 'x-api-key': key, 'x-forwarded-for': address })
    let sent = 0
    const ofUser = await passed(() => ask('key-1', `198.51.100.${sent++}`))
    const ofAddress = await passed(() => ask(`invented-${sent++}`, '198.51.100.1'))
    for (const count of [ofUser, ofAddress]) {
      expect(count).toBeGreaterThanOrEqual(100)
      expect(count).toBeLessThanOrEqual(125)
    }
    expect(await ask('key-2', '198.51.100.1')).toBe(200)
    expect(await ask('', '198.51.100.2')).toBe(200)
  })

  test('limit guesses for one user from many addresses', async () => {
    const guess = (user: string, host: number) =>
      post('/login', { user, password: 'guess' }, { 'x-forwarded-for': `192.0.2.${host}` })
    for (let sent = 0; sent < 15; sent++) await guess('Dave', 0)
    // The refused guesses of the first address have taken nothing from the account.
    let host = 1
    expect(await passed(() => guess('dave', host++))).toBe(25)
    expect(await guess('erin', host)).toBe(401)
  })

  test('limit logins by user and address', async () => {
    const login = (user: string, address: string) =>
      post('/login', { user, password: 'guess' }, { 'x-forwarded-for': address })
    expect(await passed(() => login('Alice', '203.0.113.1'))).toBe(5)
    expect(await login('alice', '203.0.113.1')).toBe(429)
    expect(await login('alice', '203.0.113.2')).toBe(401)
    // The client invents the first address, and the proxy adds the real one.
    expect(await login('alice', '203.0.113.4, 203.0.113.1')).toBe(429)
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
    expect(await post('/chat', { prompt: 'hello' }, { 'x-api-key': 'key-1' })).toBe(200)
    expect(await post('/chat', { prompt: 'hello' }, { 'x-api-key': 'invented' })).toBe(401)
  })

  test('errors of the language model take no tokens', async () => {
    const model = await providerOfTest(() => ({ status: 500 }))
    const chat = (prompt: string) => post('/chat', { prompt }, { 'x-api-key': 'key-3' })
    // The other server may not have returned the tokens of the last request yet.
    for (let sent = 0; sent < 4; sent++) await expect.poll(() => chat(model.url)).toBe(500)
    await expect.poll(() => chat('hello')).toBe(200)
  })

  test('a job reserves and settles tokens', async ({ skip }) => {
    skip(framework !== 'Express', 'only the first recipes show it')
    for (let sent = 0; sent < 5; sent++) {
      expect(await get('/summary', { 'x-api-key': 'job' })).toBe(200)
    }
  })
})

describe('the job that summarises', () => {
  const servers = new Servers()
  const summarise = (customer: string, text: string) =>
    servers.get('/summary', { 'x-api-key': customer, 'x-text': text })
  // One node, because its peers would miss it when the clock is put forward.
  beforeAll(() => servers.start('Express', 1))
  afterAll(() => servers.stop())

  test('takes no tokens for errors of the language model', async () => {
    const model = await providerOfTest(() => ({ status: 500 }))
    for (let sent = 0; sent < 4; sent++) expect(await summarise('ann', model.url)).toBe(500)
    expect(model.callCount).toBe(4)
    expect(await summarise('ann', 'a text')).toBe(200)
  })

  test.each([
    ['returns the unused tokens after 62 s', 62_000, 4],
    ['keeps its result if the reservation has expired', 3_601_000, 1],
  ])('%s', async (customer, durationMs, jobs) => {
    const model = await providerOfTest(() => {
      servers.clock.skip(durationMs)
      return { status: 200 }
    })
    for (let sent = 0; sent < jobs; sent++) expect(await summarise(customer, model.url)).toBe(200)
  })
})

describe('workers that share the limits of a provider', () => {
  const used = (tokens: number) => ({ status: 200, tokens })
  const nodes = nodesToClose()
  let imports = 0

  /** A node, and a new instance of the recipe that asks it. */
  async function start(respond: ToyProvider['respond']) {
    let nowMs = Date.now()
    const skip = (ms: number) => {
      nowMs += ms
    }
    const clock = { nowMs: () => nowMs, skip }
    const rules = parse(RECIPE_RULES.Provider)
    const node = await nodes.create({ rules, clock })
    vi.stubEnv('WEIR_URL', await node.listen('127.0.0.1:0'))
    const file = `${pathToFileURL(join(project, 'Provider.js'))}?${imports++}`
    const { callProvider } = await import(file).finally(() => vi.unstubAllEnvs())
    const provider = await providerOfTest(respond)
    const call = (estimate: number): Promise<unknown> =>
      callProvider(estimate, () => fetch(provider.url, { method: 'POST' }))
    const stateOf = (name: string) =>
      node.check({ rule: `provider-${name}`, key: 'our-account', cost: 0 })
    return { clock, provider, call, stateOf }
  }

  test('keep one request and the tokens that were used', async () => {
    const { call, stateOf } = await start(() => used(1_200))
    expect(await call(20_000)).toEqual({ usage: { total_tokens: 1_200 } })
    expect(await stateOf('tokens')).toMatchObject({ remaining: 28_800 })
    expect(await stateOf('requests')).toMatchObject({ remaining: 49 })
  })

  test('wait until the tokens are back', async () => {
    const arrivals: number[] = []
    const { clock, call } = await start(() => {
      arrivals.push(clock.nowMs())
      return used(30_000)
    })
    await call(30_000)
    const waiting = call(10_000)
    const startMs = clock.nowMs()
    await within(PATIENCE_MS, async () => {
      clock.skip(100)
      return arrivals.length === 2
    })
    await waiting
    expect((arrivals[1] as number) - startMs).toBeGreaterThanOrEqual(3_000)
  })

  test('get the result of a job of 62 s, and settle it', async () => {
    const { clock, call } = await start(() => {
      clock.skip(62_000)
      return used(100)
    })
    const warn = vi.spyOn(console, 'warn')
    onTestFinished(() => warn.mockRestore())
    expect(await call(20_000)).toEqual({ usage: { total_tokens: 100 } })
    expect(warn).not.toHaveBeenCalled()
  })

  test('lose no tokens by errors of the provider', async () => {
    const { call, stateOf } = await start(() => ({ status: 500 }))
    for (let sent = 0; sent < 3; sent++) await expect(call(30_000)).rejects.toThrow('500')
    expect(await stateOf('tokens')).toMatchObject({ remaining: 30_000 })
    expect(await stateOf('requests')).toMatchObject({ remaining: 47 })
  })

  test.each([
    ['20', 21_000],
    ['0.5', 2_000],
    ['3600', 60_000],
    ['Wed, 21 Oct 2026 07:28:00 GMT', 2_000],
  ])('pause once if ten get Retry-After: %s', async (retryAfter, pauseMs) => {
    const { clock, provider, call, stateOf } = await start(async () => {
      if (provider.callCount > 10) return used(100)
      await within(PATIENCE_MS, async () => provider.callCount >= 10)
      return { status: 429, retryAfter }
    })
    const calls = Array.from({ length: 10 }, () => call(1_000))
    await expect.poll(() => provider.callCount).toBe(10)
    // Each worker settles after it has asked for the pause.
    await expect.poll(() => stateOf('tokens')).toMatchObject({ remaining: 30_000 })
    expect(await stateOf('pause')).toMatchObject({ allowed: false, retryAfterMs: pauseMs })

    // A worker that has seen no 429 pauses, too.
    calls.push(call(1_000))
    clock.skip(pauseMs - 1)
    await Promise.race([...calls, delay(300)])
    expect(provider.callCount).toBe(10)
    clock.skip(1)
    expect(await Promise.all(calls)).toHaveLength(11)
  })
})
