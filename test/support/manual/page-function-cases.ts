import { createHash, randomUUID } from 'node:crypto'
import { createServer as createHttpServer } from 'node:http'
import { createServer, type Server, type Socket } from 'node:net'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../chaos/free-ports.ts'
import { sendJson } from '../http/json-requests.ts'
import { listenLocally } from '../http/test-servers.ts'
import { clusterOfTest, temporaryCluster } from '../processes/test-clusters.ts'
import { folderOfTest } from '../temporary-folder.ts'
import { type Language, PageFunction, TOKEN_IN_VARIABLE } from './page-functions.ts'

const RULES = `version: 1
tiers:
  free: { limits: [{ rate: 1/h }] }
  team: { limits: [{ rate: 2/h }] }
rules:
  - { name: api, tier: '{descriptor.plan}', tier_default: free }
  - name: login
    limits: [{ rate: 1/h }]
`

/**
 * Calls the function that `docs/applications/other-languages.md` has for a language, with a real node and
 * with servers in the place of nodes in trouble.
 */
export function testPageFunction(language: Language): void {
  const cluster = temporaryCluster(1, RULES)
  let live = ''
  let stopped = ''
  beforeAll(async () => {
    live = new URL(cluster.named('n1').url).host
    stopped = `127.0.0.1:${(await freePorts(1))[0]}`
  })

  describe(language.name, () => {
    const page = new PageFunction(language)
    let found: true | string
    beforeAll(() => {
      found = page.start([stopped, live])
    })
    afterAll(() => page.stop())

    test.for(Object.entries(CASES))('%s', async ([, run], { skip }) => {
      if (found !== true) return skip(found)
      await run({ language, page, live, stopped })
    })
  })
}

const REFUSAL = '{"code":"quota_exceeded","detail":"Retry in 7 s.","retryAfterMs":7000}'

const FOREIGN_RESPONSES = [
  [429, 'slow down'],
  [429, '{"code":"busy","detail":"Slow down."}'],
  [404, '404 page not found'],
  [403, '{"code":"denied","message":"no"}'],
  [200, '<h1>Welcome</h1>'],
  [307, ''],
] as const

interface Stand {
  readonly language: Language
  readonly page: PageFunction
  /** The address of a node. */
  readonly live: string
  /** An address where nothing listens. */
  readonly stopped: string
}

const CASES: Readonly<Record<string, (stand: Stand) => Promise<void>>> = {
  async 'allows a request, and refuses the next one for an hour'({ page, live, stopped }) {
    expect(await askTwice(page, [live, stopped])).toEqual(ONCE)
  },

  async 'passes on every character of a key'({ page, live }) {
    const key = `"quoted", it's 100 % a+b & c=d/é?#ü ${randomUUID()}`
    expect(await askTwice(page, [live], key)).toEqual(ONCE)
    const answer = await sendJson(`http://${live}/v1/check`, { rule: 'login', key, cost: 0 })
    expect(await answer.json()).toMatchObject({ remaining: 0 })
  },

  async 'asks the next node if the first is stopped'({ page, live, stopped }) {
    expect(await askTwice(page, [stopped, live])).toEqual(ONCE)
  },

  async 'asks the next node if the first accepts connections and never answers'({ page, live }) {
    const silent = await startFaulty(createServer())
    expect(await askTwice(page, [silent.address, live])).toEqual(ONCE)
    expect(silent.connections).toBeGreaterThan(0)
  },

  async 'asks the next node if the first answers 503'({ page, live }) {
    const overloaded = await startFaulty(
      createHttpServer((_, response) => response.writeHead(503).end('{"status":503}')),
    )
    expect(await askTwice(page, [overloaded.address, live])).toEqual(ONCE)
    expect(overloaded.connections).toBeGreaterThan(0)
  },

  async 'returns what the caller wants if no node answers'({ page, stopped }) {
    const question = { nodes: [stopped, stopped], rule: 'login', key: 'alice' }
    expect(await page.ask({ ...question, fallback: 0 })).toBe('0')
    expect(await page.ask({ ...question, fallback: 60 })).toBe('60')
  },

  async 'reports a malformed address'({ page }) {
    for (const node of ['127.0.0.1:80o0', '127.0.0.1:80800']) {
      const question = { nodes: [node], rule: 'login', key: 'alice', fallback: 0 }
      expect(await page.ask(question), node).toMatch(/^error: /)
    }
  },

  async 'returns the fallback for a renamed rule, and logs its name'({ page, live }) {
    expect(await page.ask({ nodes: [live], rule: 'logins', key: 'alice', fallback: 60 })).toBe('60')
    await expect.poll(() => page.log).toContain('the rule logins')
  },

  async 'hashes empty keys and those above 256 bytes'({ page, live }) {
    const longest = 'é'.repeat(128)
    for (const key of ['', `${longest}x`, longest]) {
      expect(await askTwice(page, [live], key)).toEqual(ONCE)
      const hash = `sha256:${createHash('sha256').update(key).digest('hex')}`
      const check = { rule: 'login', key: key === longest ? key : hash, cost: 0 }
      const answer = await sendJson(`http://${live}/v1/check`, check)
      expect(await answer.json()).toMatchObject({ remaining: 0 })
    }
  },

  async 'sends WEIR_TOKEN or its own token, and reports a wrong one'({ page }) {
    const flags = ['--data-token-file', folderOfTest().write('token', TOKEN_IN_VARIABLE)]
    const { host } = new URL((await clusterOfTest(1, RULES, flags)).named('n1').url)
    const question = { nodes: [host], rule: 'login', key: 'alice', fallback: -1 }
    expect(await page.ask(question)).toBe('0')
    expect(await page.ask({ ...question, key: 'bob', token: TOKEN_IN_VARIABLE })).toBe('0')
    expect(await page.ask({ ...question, token: randomUUID() })).toMatch(/^error: .*unauthorized/)
  },

  async 'takes what is not an answer of Weir for a failure'({ page, live }) {
    const location = `http://${live}/v1/gate?rule=login&key=redirected`
    for (const [status, body] of FOREIGN_RESPONSES) {
      const { address } = await startFaulty(
        createHttpServer((_, response) =>
          response.writeHead(status, { location, 'retry-after': '7' }).end(body),
        ),
      )
      const question = { nodes: [address], rule: 'login', key: 'alice', fallback: 60 }
      expect(await page.ask(question), `${status} ${body}`).toBe('60')
      expect(await askTwice(page, [address, live])).toEqual(ONCE)
    }
  },

  async 'uses a connection again, unless the node has closed it'({ language, page }) {
    const server = createHttpServer((_, response) =>
      response.writeHead(429, { 'retry-after': '7' }).end(REFUSAL),
    )
    const node = await startFaulty(server)
    const question = { nodes: [node.address], rule: 'login', key: 'alice', fallback: 0 }
    for (let asked = 0; asked < 3; asked++) expect(await page.ask(question)).toBe('7')
    expect(node.connections).toBe(language.keepsConnections ? 1 : 3)
    server.closeIdleConnections()
    expect(await page.ask(question)).toBe('7')
  },

  async 'runs the example, which passes the plan'({ page }) {
    const runTwice = async (plan: string, user = randomUUID()) => [
      await page.runExample(user, plan),
      await page.runExample(user, plan),
    ]
    expect(await runTwice('free')).toEqual(ONCE)
    expect(await runTwice('team')).toEqual(['0', '0'])
    expect(await runTwice('team&cost=0')).toEqual(ONCE)
  },
}

/** The answers to two requests of a key that may pass once an hour. Some seconds may pass between. */
const ONCE = ['0', expect.stringMatching(/^(3600|35\d\d)$/)]

async function askTwice(
  page: PageFunction,
  nodes: readonly string[],
  key: string = randomUUID(),
): Promise<string[]> {
  const question = { nodes, rule: 'login', key, fallback: -1 }
  return [await page.ask(question), await page.ask(question)]
}

/** A server in the place of a node in trouble. It ends with the test. */
async function startFaulty(server: Server) {
  const faulty = { address: `127.0.0.1:${await listenLocally(server)}`, connections: 0 }
  const sockets: Socket[] = []
  server.on('connection', (socket: Socket) => {
    faulty.connections += 1
    sockets.push(socket.on('error', () => undefined))
  })
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
  })
  return faulty
}
