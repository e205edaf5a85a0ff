import { afterAll, beforeAll, beforeEach, describe, expect, it, test } from 'vitest'
import type { ExitCode } from '../../../src/base/terminal/exit-code.ts'
import { run } from '../../../src/cli/program.ts'
import { serveHttp } from '../../support/http/test-servers.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

// The commands for one key, against a real node.

const RULES = {
  tiers: { free: { limits: [{ rate: '5/m' }] }, paid: { limits: [{ rate: '50/m' }] } },
  rules: [
    { name: 'login', limits: [{ rate: '5/m' }] },
    { name: 'export', cost: 3, limits: [{ rate: '10/m' }] },
    { name: 'jobs', limits: [{ rate: '60/m', algorithm: 'leaky-bucket' }] },
    { name: 'api', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'old', headers: 'legacy', limits: [{ rate: '5/m' }] },
    { name: 'free', limits: 'unlimited' },
    { name: 'plan', limits: [{ rate: '5/m' }], limits_from_request: true },
  ],
}

let node: TestNode
let url: string
let admin: string
let terminal: RecordedTerminal
/** A new key for each test, so that tests do not share counts. */
let key: string
let keys = 0

beforeAll(async () => {
  node = await startTestNode({ name: 'solo', rules: RULES, clock: { nowMs: () => 60_000 } })
  url = await node.listen('127.0.0.1:0')
  admin = await node.listenAdmin('127.0.0.1:0')
})
afterAll(() => node.close())
beforeEach(() => {
  terminal = new RecordedTerminal()
  keys += 1
  key = `key/${keys}?&`
})

function weir(command: string, rule: string, ...args: string[]): Promise<ExitCode> {
  const address = command === 'reset' ? ['--admin', admin] : ['--url', url]
  return run([command, ...address, '--rule', rule, '--key', key, ...args], terminal)
}

/** The remaining tokens of the key. */
async function remaining(rule: string): Promise<unknown> {
  const answer = await node.check({ rule, key, cost: 0 })
  return 'remaining' in answer ? answer.remaining : answer
}

const last = (): unknown => JSON.parse(terminal.printed.at(-1) ?? '')

test.each(['check', 'gate'])(
  'weir %s takes the default cost of the rule, unless --cost is given',
  async (command) => {
    await weir(command, 'export')
    expect(await remaining('export')).toBe(7)
    await weir(command, 'export', '--cost', '2')
    expect(await remaining('export')).toBe(5)
  },
)

test.each(['check', 'gate'])('weir %s sends the priority, which must be known', async (command) => {
  const received: unknown[] = []
  const other = await serveHttp(({ headers }, response) => {
    received.push(headers['weir-priority'])
    response.writeHead(503).end()
  })
  const args = [command, '--url', other, '--rule', 'login', '--key', key]
  await run(args, terminal)
  await run([...args, '--priority', 'low'], terminal)
  expect(await run([...args, '--priority', 'urgent'], terminal)).toBe('usage')
  expect(received).toEqual([undefined, 'low'])
})

describe('--limits', () => {
  test.each([
    ['70/h', 70],
    ['[{"rate":"70/h","burst":9}]', 9],
    ['0/s', 0],
  ])('weir check, peek and explain take the limits %s', async (limits, limit) => {
    await weir('check', 'plan', '--limits', limits, '-o', 'json')
    expect(last()).toMatchObject({ limit, remaining: Math.max(0, limit - 1) })
    await weir('peek', 'plan', '--limits', limits, '-o', 'json')
    expect(last()).toMatchObject({ limit })
    await weir('explain', 'plan', '--limits', limits, '-o', 'json')
    expect(last()).toMatchObject({ limit })
  })

  test('can be unlimited, and must be valid', async () => {
    await weir('check', 'plan', '--limits', 'unlimited', '-o', 'json')
    expect(last()).toMatchObject({ allowed: true, reason: 'under_limit' })
    expect(await weir('check', 'plan', '--limits', '[5')).toBe('usage')
    expect(await weir('check', 'plan', '--limits', '5/fortnight')).toBe('rejected')
    expect(await weir('check', 'login', '--limits', '5/s')).toBe('rejected')
  })
})

describe('weir check', () => {
  it('prints the delay of a leaky bucket', async () => {
    await weir('check', 'jobs', '--cost', '2')
    await weir('check', 'jobs')
    expect(terminal.printed.filter((line) => line.includes('delayMs'))).toEqual([
      '  delayMs         0',
      '  delayMs         2000',
    ])
  })

  it('sends the descriptors that choose the tier', async () => {
    await weir('check', 'api', '--descriptor', 'plan=paid', '-o', 'json')
    expect(last()).toMatchObject({ limit: 50, remaining: 49 })
  })
})

describe('weir gate', () => {
  it('prints the header fields for the client of an allowed check', async () => {
    expect(await weir('gate', 'login')).toBe('ok')
    expect(terminal.printed).toEqual([
      '**allowed**',
      '  ratelimit-policy   "login";q=5;w=60',
      '  ratelimit          "login";r=4;t=12',
    ])
  })

  it('returns the exit code denied and prints Retry-After', async () => {
    expect(await weir('gate', 'login', '--cost', '5')).toBe('ok')
    expect(await weir('gate', 'login')).toBe('denied')
    expect(terminal.printed.slice(-4)).toEqual([
      '**denied**',
      '  ratelimit-policy   "login";q=5;w=60',
      '  ratelimit          "login";r=0;t=12',
      '  retry-after        12',
    ])
  })

  it('prints allowed and denied checks as JSON', async () => {
    expect(await weir('gate', 'old', '--cost', '5', '-o', 'json')).toBe('ok')
    expect(last()).toEqual({
      allowed: true,
      status: 204,
      headers: {
        'x-ratelimit-limit': '5',
        'x-ratelimit-remaining': '0',
        'x-ratelimit-reset': '60',
      },
    })
    expect(await weir('gate', 'old', '-o', 'json')).toBe('denied')
    expect(last()).toMatchObject({
      allowed: false,
      status: 429,
      headers: { 'retry-after': '12' },
      problem: { code: 'quota_exceeded', retryAfterMs: 12_000 },
    })
  })

  it('prints no header fields for an unlimited key', async () => {
    expect(await weir('gate', 'free')).toBe('ok')
    expect(terminal.printed).toEqual(['**allowed**'])
  })

  it('returns the exit code rejected, not denied, for an error of the node', async () => {
    expect(await weir('gate', 'login', '--cost', '6')).toBe('rejected')
    expect(terminal.errors[0]).toContain('answered 400')
    expect(await weir('gate', 'logout')).toBe('rejected')
    expect(terminal.errors[1]).toContain('rule "logout" is not defined')
  })
})

describe('weir peek', () => {
  it('prints the remaining tokens and takes none', async () => {
    for (let time = 0; time < 2; time++) expect(await weir('peek', 'export')).toBe('ok')
    expect(terminal.printed[0]).toBe('**10 of 10 left**')
    expect(await remaining('export')).toBe(10)
  })

  it('returns the exit code denied if nothing is left', async () => {
    await weir('check', 'login', '--cost', '5')
    expect(await weir('peek', 'login')).toBe('denied')
    expect(terminal.printed).toContain('**0 of 5 left**')
    expect(terminal.printed).toContain('  resetMs         60000')
  })

  it('prints the answer of the node as JSON', async () => {
    expect(await weir('peek', 'api', '--descriptor', 'plan=paid', '-o', 'json')).toBe('ok')
    expect(last()).toMatchObject({ allowed: true, rule: 'api', remaining: 50, node: 'solo' })
  })

  it('prints that a key is not limited', async () => {
    expect(await weir('peek', 'free')).toBe('ok')
    expect(terminal.printed[0]).toBe('**not limited**')
  })
})

describe('weir reset', () => {
  it('resets a key and prints its new state', async () => {
    await weir('check', 'login', '--cost', '5')
    expect(await weir('reset', 'login')).toBe('ok')
    expect(terminal.printed).toContain('**5 of 5 left**')
    expect(await remaining('login')).toBe(5)
  })

  it('says if nothing was counted, and which keys contain the text', async () => {
    const rule = 'login'
    for (const counted of [`${key} 127.0.0.1/32`, 'other']) await node.check({ rule, key: counted })
    expect(await weir('reset', rule)).toBe('ok')
    expect(terminal.printed).toEqual([
      '**nothing was counted for this key, so nothing has changed**',
      'keys of this rule that contain its text:',
      `  ${key} 127.0.0.1/32`,
    ])
    await weir('reset', 'export')
    expect(terminal.printed).toHaveLength(4)
    await weir('reset', rule, '-o', 'json')
    expect(last()).toMatchObject({ counted: false, similarKeys: [`${key} 127.0.0.1/32`] })
  })

  it('resets the tier that the descriptors choose', async () => {
    const paid = ['--descriptor', 'plan=paid']
    await weir('check', 'api', ...paid, '--cost', '9')
    expect(await weir('reset', 'api', ...paid, '-o', 'json')).toBe('ok')
    expect(last()).toMatchObject({ limit: 50, remaining: 50 })
  })

  it('works only on the admin server', async () => {
    const args = ['reset', '--admin', url, '--rule', 'login', '--key', key]
    expect(await run(args, terminal)).toBe('rejected')
    expect(terminal.errors).toEqual([
      `weir: ${url} answered 404: Not Found: This path does not exist on the data server ` +
        '(inspection and administration are on the admin server). Give --url the address for ' +
        'checks, and --admin that of the admin server of the same release.',
    ])
  })
})

test.each(['check', 'gate', 'peek', 'reset'])(
  'weir %s requires a rule and a key',
  async (command) => {
    expect(await run([command, '--rule', 'login'], terminal)).toBe('usage')
    expect(terminal.errors[0]).toContain("required option '--key <key>'")
  },
)

test.each(['gate', 'peek', 'reset'])(
  'weir %s rejects the response of a server that is not a Weir node',
  async (command) => {
    const other = await serveHttp((_request, response) => response.end('<h1>Welcome</h1>'))
    const option = command === 'reset' ? '--admin' : '--url'
    expect(await run([command, option, other, '--rule', 'a', '--key', 'b'], terminal)).toBe(
      'rejected',
    )
    expect(terminal.errors[0]).toContain('did not answer like a Weir node: check the address')
  },
)

test.each([
  ['explain', '--admin', '--url'],
  ['top', '--url', '--admin'],
])('weir %s %s suggests %s', async (command, option, suggestion) => {
  expect(await run([command, option, url], terminal)).toBe('usage')
  expect(terminal.errors.join('\n')).toContain(
    `error: unknown option '${option}'\n(Did you mean ${suggestion}?)`,
  )
})

test('commands ask the first node in WEIR_URL, unless --url names another', async () => {
  const other = await serveHttp((_, response) => void response.writeHead(404).end())
  const exitOf = (command: string, variable: string, ...args: string[]) => {
    terminal = new RecordedTerminal({ WEIR_URL: variable, WEIR_LISTEN: new URL(other).host })
    return run([command, '--rule', 'login', '--key', key, ...args], terminal)
  }
  for (const command of ['check', 'gate', 'peek', 'explain'])
    expect(await exitOf(command, ` ${url} , ${other}`), command).toBe('ok')
  expect(await exitOf('check', other, '--url', url)).toBe('ok')
  expect(await exitOf('check', '')).toBe('rejected')
  expect(await exitOf('check', 'ftp://weir')).toBe('configuration')
  expect(terminal.errors).toEqual([expect.stringContaining('WEIR_URL is not valid')])
})
