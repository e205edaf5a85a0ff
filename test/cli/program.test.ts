import { readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import type { ExitCode } from '../../src/base/terminal/exit-code.ts'
import { COMMAND_GROUPS, COMMANDS } from '../../src/cli/command-table.ts'
import { run } from '../../src/cli/program.ts'
import type { ClusterStatus } from '../../src/runtime/node-api.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { RecordedTerminal } from './recorded-terminal.ts'

let terminal: RecordedTerminal
beforeEach(() => {
  terminal = new RecordedTerminal()
})

function weir(...args: string[]): Promise<ExitCode> {
  return run(args, terminal)
}

const { folder, write } = temporaryFolder()

const answer = {
  rule: 'login',
  limit: 5,
  remaining: 4,
  retryAfterMs: 0,
  resetMs: 12_000,
  reason: 'under_limit',
  decidedBy: 'owner',
  consistency: 'exact',
  overshootBound: 0,
  weight: 1,
  owner: 'n1',
  node: 'n1',
}

const status: ClusterStatus = {
  node: 'n1',
  id: 'id-1',
  view: 0xbeef,
  members: [
    {
      id: 'id-1',
      name: 'n1',
      state: 'active',
      incarnation: 1,
      self: true,
      linked: false,
      heardMsAgo: 0,
      addresses: ['/ip4/127.0.0.1/tcp/4001'],
      release: '0.2.0',
      protocolVersion: 2,
    },
    {
      id: 'id-2',
      name: 'n2',
      state: 'suspect',
      incarnation: 1,
      self: false,
      linked: false,
      heardMsAgo: 1_640,
      addresses: [],
    },
  ],
}

/**
 * Imitates the servers of a node for these commands: allows `alice`, denies `bob`, rejects all
 * others.
 */
function fakeNode(): Server {
  return createServer(async (request, response) => {
    const sent = await text(request)
    const send = (code: number, body: unknown) => {
      response.writeHead(code, { 'content-type': 'application/json' }).end(JSON.stringify(body))
    }
    if (request.url === '/api/v1/cluster') return send(200, status)
    if (request.url?.startsWith('/v1/gate')) return send(404, 'not here '.repeat(1_000))
    if (request.url !== '/v1/check') return send(404, 'not here')
    const { key, cost } = JSON.parse(sent) as { key: string; cost: number }
    if (key === 'alice') return send(200, { allowed: true, ...answer, remaining: 5 - cost })
    if (key === 'bob') return send(200, { allowed: false, ...answer })
    return send(400, { title: 'Unknown rule', detail: 'There is no rule "x".' })
  })
}

describe('weir', () => {
  it('prints the version of the package', async () => {
    const manifest: unknown = JSON.parse(
      readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
    )
    expect(await weir('--version')).toBe('ok')
    expect(terminal.printed).toEqual([(manifest as { version: string }).version])
  })

  it.each([['--help'], ['serve', '--help'], ['cluster', 'status', '--help']])(
    'prints the usage: %s %s',
    async (...args) => {
      expect(await weir(...args)).toBe('ok')
      expect(terminal.printed.join('\n')).toContain('Usage: weir')
    },
  )

  it('prints the notes of a command below its options', async () => {
    await weir('cluster', 'status', '--help')
    expect(terminal.printed.join('\n')).toMatch(/help for command\n\n.*\n {2}LINKED /s)
  })

  it('lists each command once, below the heading of its group', async () => {
    await weir('--help')
    const sections = terminal.printed.join('\n').split('\n\n')
    const listed = Object.keys(COMMAND_GROUPS).map((group) => {
      return sections.find((text) => text.startsWith(`${group}:`))?.match(/(?<=^ {2})\w+/gm)
    })
    expect(listed).toEqual(Object.values(COMMAND_GROUPS))
    const commands = Object.keys(COMMANDS).filter((words) => !words.includes(' '))
    expect(listed.flat().sort()).toEqual(commands.sort())
  })

  it.each([
    [['sevre'], 'unknown command'],
    [['check', '--rule', 'a'], "required option '--key <key>'"],
    [['check', '--rule', 'a', '--key', 'b', '--cost', '-1'], 'whole number from 0'],
    [['check', '--rule', 'a', '--key', 'b', '-o', 'xml'], 'json, table'],
    [['dev', '--nodes', '0'], 'whole number from 1 to 16'],
    [['serve', '--lisen', 'x'], 'Did you mean --listen'],
    [['serve', 'extra'], 'too many arguments'],
  ])('rejects the command line %j', async (args, message) => {
    expect(await weir(...args)).toBe('usage')
    expect(terminal.errors.join('\n')).toContain(message)
  })
})

describe.each(['tcp', 'unix'] as const)('a node on a %s address', (kind) => {
  let server: Server
  let address: string
  beforeAll(async () => {
    server = fakeNode()
    const path = join(folder, 'door.sock')
    await new Promise<void>((resolve) => {
      if (kind === 'unix') server.listen(path, resolve)
      else server.listen(0, '127.0.0.1', resolve)
    })
    const { port } = server.address() as AddressInfo
    address = kind === 'unix' ? `unix:${path}` : `http://127.0.0.1:${port}`
  })
  afterAll(() => {
    server.close()
  })

  it('allows a check: the exit code is ok', async () => {
    const args = ['check', '--url', address, '--rule', 'login', '--key', 'alice', '--cost', '2']
    expect(await weir(...args)).toBe('ok')
    expect(terminal.printed[0]).toBe('**allowed**')
    expect(terminal.printed).toContain('  remaining       3')
  })

  it('denies a check: the exit code is denied', async () => {
    const args = ['check', '--url', address, '--rule', 'login', '--key', 'bob', '-o', 'json']
    expect(await weir(...args)).toBe('denied')
    expect(JSON.parse(terminal.printed.join(''))).toEqual({ allowed: false, ...answer })
  })

  it('rejects a check: its error message is printed', async () => {
    expect(await weir('check', '--url', address, '--rule', 'x', '--key', 'eve')).toBe('rejected')
    expect(terminal.errors).toEqual([
      `weir: ${address} answered 400: Unknown rule: There is no rule "x".`,
    ])
  })

  it('answers with a long page: only its beginning is printed', async () => {
    expect(await weir('gate', '--url', address, '--rule', 'x', '--key', 'y')).toBe('rejected')
    expect(terminal.errors[0]).toContain('answered 404: "not here')
    expect(terminal.errors[0]?.length).toBeLessThan(400)
  })

  it('prints its cluster as a table', async () => {
    expect(await weir('cluster', 'status', '--admin', address)).toBe('ok')
    expect(terminal.printed).toEqual([
      '**NAME   STATE       LINKED   HEARD       RELEASE   ID     ADDRESSES**',
      'n1 *   running     -        -           0.2.0     id-1   /ip4/127.0.0.1/tcp/4001',
      'n2     no answer   no       1.6 s ago   -         id-2',
      '',
      '1 of 2 running; view beef; as seen by n1 (*)',
    ])
  })

  it('prints its cluster as JSON', async () => {
    expect(await weir('cluster', 'status', '--admin', address, '-o', 'json')).toBe('ok')
    expect(JSON.parse(terminal.printed.join(''))).toEqual(status)
  })
})

describe('a node that does not answer', () => {
  it('gives the exit code unreachable', async () => {
    const address = `unix:${join(folder, 'nobody.sock')}`
    expect(await weir('cluster', 'status', '--admin', address)).toBe('unreachable')
    expect(terminal.errors[0]).toMatch(/^weir: no answer from unix:.*ENOENT/)
  })

  it.each([
    ['n1', 'no port'],
    ['http://127.0.0.1:1/api', 'a path, which would be ignored'],
    ['http://127.0.0.1:1/?a=b', 'a query'],
    ['http://me:secret@127.0.0.1:1', 'a user, which would be ignored'],
  ])('gives the exit code usage when its address is %s: %s', async (address) => {
    expect(await weir('cluster', 'status', '--admin', address)).toBe('usage')
    expect(terminal.errors[0]).toContain('write http://host:port, https://host:port or unix:/path')
    expect(terminal.errors[0]).not.toContain('secret')
  })
})

describe('weir rules', () => {
  it('prints the rules of a valid file', async () => {
    const path = write(
      'good.yaml',
      'version: 1\nrules:\n  - name: login\n    limits: [{ rate: 5/10s }, { rate: 30/h, burst: 9 }]\n',
    )
    expect(await weir('rules', 'check', path)).toBe('ok')
    expect(terminal.printed).toEqual([
      '**RULE    LIMIT           MODE**',
      'login   5/10s burst 5   enforce',
      '        30/h burst 9',
    ])
  })

  it('prints the policy for splits of each rule, if one rule sets it', async () => {
    const path = write(
      'policies.yaml',
      `version: 1
rules:
  - { name: a, limits: [{ rate: 50/s }], on_partition: share }
  - { name: b, limits: [{ rate: 50/s }] }
  - { name: c, limits: [{ rate: 50/s, per: region }] }
`,
    )
    expect(await weir('rules', 'check', path)).toBe('ok')
    expect(terminal.printed).toEqual([
      '**RULE   LIMIT                      MODE      ON PARTITION**',
      'a      50/s burst 50              enforce   share',
      'b      50/s burst 50              enforce   fair',
      'c      50/s burst 50 per region   enforce   does not apply',
    ])
  })

  it('prints until when an override is in force', async () => {
    const override =
      '{ rule: a, key: acme, limits: [{ rate: 0/s }], expires: 2999-01-31T00:00:00Z }'
    const path = write(
      'suspended.yaml',
      `version: 1\nrules: [{ name: a, limits: [{ rate: 1/s }] }]\noverrides: [${override}]\n`,
    )
    expect(await weir('rules', 'check', path)).toBe('ok')
    expect(terminal.printed.at(-1)).toBe(
      'override of a for "acme"   blocked until 2999-01-31T00:00:00.000Z',
    )
  })

  it('prints warnings for a valid file and succeeds', async () => {
    const path = write(
      'odd.yaml',
      'version: 1\nrules:\n  - name: a\n    limits: [{ rate: 1/s }, { rate: 60/m }]\ntiers: { free: { limits: unlimited } }\ndefaults: { on_partition: fair }\n',
    )
    expect(await weir('rules', 'check', path)).toBe('ok')
    expect(terminal.errors).toEqual([
      `${path}:4:29 warning: 60/m burst 60 has no effect beside limits[0], 1/s burst 1: remove it, or lower its rate or burst [limit_redundant]`,
      `${path}:5:10 warning: no rule uses tier "free": remove it, or choose it with the tier or tier_default of a rule [tier_unused]`,
    ])
    expect(terminal.printed[0]).toContain('RULE')
    expect(await weir('rules', 'check', '--strict', path)).toBe('configuration')
    expect(terminal.errors.at(-1)).toContain('refuses rules with warnings, and these have 2')
  })

  it('prints suggestions, also with --strict', async () => {
    const path = write(
      'hourly.yaml',
      'version: 1\nrules: [{ name: a, overshoot: 25%, limits: [{ rate: 100/h }] }]\n',
    )
    expect(await weir('rules', 'check', '--strict', path)).toBe('ok')
    expect(terminal.errors).toEqual([expect.stringContaining(' suggestion: above 8 nodes')])
  })

  it('prints every error of an invalid file', async () => {
    const path = write('bad.yaml', 'version: 2\nrules: []\n')
    expect(await weir('rules', 'check', path)).toBe('configuration')
    expect(terminal.errors[0]?.split('\n')).toHaveLength(3)
    expect(terminal.errors[0]).toContain(`${path}:1:10 version must be 1, not 2`)
  })
})

describe('weir serve', () => {
  it('does not start with invalid options', async () => {
    expect(await weir('serve', '--fanout', 'all')).toBe('configuration')
    expect(terminal.errors[0]).toContain('--fanout: "all" must be a whole number from 1 to 12')
  })
})
