import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import { startScripted } from '../../../support/http/test-servers.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../../../support/in-process/test-node.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

// The commands for limits at run time, against a real node.

const RULES = {
  tiers: { free: { limits: [{ rate: '5/m' }] } },
  rules: [
    { name: 'per-user', limits: [{ rate: '5/m' }] },
    { name: 'api', tier: '{descriptor.plan}', tier_default: 'free' },
  ],
}

const { folder, write } = temporaryFolder()
const nodes = nodesToClose()
let node: TestNode
let admin: string
let terminal: RecordedTerminal

beforeEach(async () => {
  node = await nodes.create({ name: 'solo', rules: RULES })
  admin = await node.listenAdmin('127.0.0.1:0')
  terminal = new RecordedTerminal()
})

async function weir(...args: string[]): Promise<string> {
  terminal.printed.length = 0
  const exit = await run(['limits', ...args, '--admin', admin], terminal)
  return [exit, ...terminal.printed].join('\n')
}

async function limitOf(rule: string, key: string): Promise<number> {
  const answer = await node.check({ rule, key, cost: 0 })
  if ('limit' in answer) return answer.limit
  throw new Error(answer.detail)
}

const ACME = ['--rule', 'per-user', '--key', 'acme']

describe('weir limits', () => {
  test('sets, shows, removes and restores the limits of a key', async () => {
    const set = await weir(
      'set',
      ...ACME,
      '--limits',
      '50/m',
      '--burst',
      '9',
      '--reason',
      'new plan',
    )
    expect(set).toBe(
      'ok\noverride of per-user for "acme" is added: 50/m burst 9, instead of 5/m burst 5',
    )
    expect(await limitOf('per-user', 'acme')).toBe(9)
    expect(await weir('get', ...ACME)).toMatch(/^limits +50\/m burst 9$/m)
    expect(await weir('list')).toMatch(/per-user +acme +50\/m burst 9 .* new plan /)
    await weir('rm', ...ACME)
    expect(await limitOf('per-user', 'acme')).toBe(5)
    await weir('undo', ...ACME)
    expect(await limitOf('per-user', 'acme')).toBe(9)
    const history = await weir('history', ...ACME, '-o', 'json')
    const changes = history
      .split('\n')
      .slice(1)
      .map((line) => JSON.parse(line))
    expect(changes).toMatchObject([{ key: 'acme' }, { removed: true }, { reason: 'new plan' }])
  })

  test('has set the limits that weir explain shows', async () => {
    await weir('set', ...ACME, '--limits', '50/m', '--author', 'ana', '--reason', 'new plan')
    const url = await node.listen('127.0.0.1:0')
    await run(['explain', ...ACME, '--url', url], terminal)
    expect(terminal.printed.join('\n')).toMatch(
      /override "acme", set at run time by "ana", 20\S+Z: "new plan"/,
    )
  })

  test('shows the reason and the warning of a limit, and no expiry after it was removed', async () => {
    const key = ['--rule', 'per-user', '--key', 'ann\n']
    await weir('set', ...key, '--limits', '50/m', '--until', '2h', '--reason', 'new plan')
    expect(await weir('get', ...key)).toMatch(/^reason +WARNING: key "ann\\n" .*; new plan$/m)
    await weir('rm', ...key)
    expect(await weir('history', ...key)).toMatch(/ann\\u000a +- +- +20.* removed$/m)
  })

  test('blocks a key for some time', async () => {
    await weir('block', ...ACME, '--until', '2h')
    expect(await node.check({ rule: 'per-user', key: 'acme' })).toMatchObject({
      allowed: false,
      reason: 'blocked',
    })
    const [, limit = ''] = (await weir('get', ...ACME, '-o', 'json')).split('\n')
    const expiresMs = Date.parse(JSON.parse(limit).expires)
    expect(Math.abs(expiresMs - Date.now() - 7_200_000)).toBeLessThan(60_000)
    await weir('rm', ...ACME)
    expect(await weir('block', ...ACME, '--until', '2099-01-31')).toMatch(
      'is added: blocked until 2099-02-01T00:00:00.000Z',
    )
    expect(await weir('get', ...ACME)).toMatch(/^until +2099-02-01T00:00:00.000Z$/m)
  })

  test('sets the limits of rules and tiers', async () => {
    const set = await weir('set', '--rule', 'per-user', '--limits', '6/m', '--dry-run')
    expect(set).toMatch('rule per-user: limits 5/m burst 5 -> 6/m burst 6')
    expect(await limitOf('per-user', 'other')).toBe(5)
    await weir('set', '--tier', 'free', '--limits', '7/m')
    expect(await limitOf('api', 'other')).toBe(7)
  })
})

test('weir limits reads the name of a tier in each spelling', async () => {
  await weir('set', '--tier', 'Free', '--limits', '7/m')
  expect(await limitOf('api', 'acme')).toBe(7)
  const lines = [' FREE ', 'Free', 1].map((tier, at) => {
    return JSON.stringify({ tier, limits: [{ rate: `${8 + at}/month` }] })
  })
  expect(await weir('import', write('tiers.ndjson', lines.join('\n')))).toMatch(/^ok/)
  expect(await limitOf('api', 'acme')).toBe(9)
  expect(await weir('get', '--tier', '1')).toMatch('10/month')
  const grant = ['--rule', 'api', '--key', 'acme', '--amount', '5', '--id', 'ticket']
  expect(await weir('grant', ...grant, '--tier', 'FREE')).toMatch(/^ok/)
  const usage = ['usage', '--rule', 'api', '--key', 'acme', '--tier', 'FREE']
  expect(await run([...usage, '--admin', admin], terminal)).toBe('ok')
  expect(terminal.printed.join('\n')).toMatch('in tier free')
  await weir('rm', '--tier', 'FREE')
  expect(await limitOf('api', 'other')).toBe(5)
})

test('weir limits shows all errors of the node', async () => {
  const limits = '[{"rate":"x","burst":0.5}]'
  const result = await weir('set', '--rule', 'per-usr', '--key', 'a', '--limits', limits)
  expect(result).toBe('rejected')
  const errors = terminal.errors.join('\n')
  expect(errors).toMatch(/: \/limits\/0\/burst: .*burst must be.*rate "x".*rule "per-usr"/s)
  expect(errors).not.toMatch('body')
})

test('weir limits reads limits as people type them, or names the right form', async () => {
  expect(await weir('set', ...ACME, '--limits', ' Unlimited')).toMatch('is added: unlimited')
  expect(await weir('set', ...ACME, '--limits', '100/2hours')).toBe('rejected')
  expect(terminal.errors.join('\n')).toMatch('rate "100/2hours" is not valid: write 100/2h')
  expect(await weir('block', ...ACME, '--until', '2 hours')).toBe('usage')
  expect(terminal.errors.join('\n')).toMatch(
    '--until "2 hours" is not valid: write a duration such as 2h',
  )
  expect(await weir('block', ...ACME, '--until', '1M')).toBe('usage')
  expect(terminal.errors.join('\n')).toMatch('write 1m for minutes, or 30d for months')
  expect(await weir('set', ...ACME, '--limits', '1000/M')).toBe('rejected')
  expect(terminal.errors.join('\n')).toMatch('1000/m for minutes, or 1000/month for months')
})

test('weir limits refuses to guess whose limits are meant', async () => {
  expect(await weir('rm')).toBe('usage')
  expect(await weir('rm', 'some-id', '--key', 'acme')).toBe('usage')
  expect(await weir('rm', '--tier', 'free', '--key', 'acme')).toBe('usage')
  const limits = ['--limits', '7/m']
  expect(await weir('set', '--tier', 'free', '--key', 'acme', ...limits)).toBe('usage')
  expect(terminal.errors.join('\n')).toMatch(
    'say which limits: their id, --rule with or without --key, or --tier',
  )
  expect(await weir('rm', 'id?dry_run=true')).toBe('rejected')
  expect(terminal.errors.at(-1)).toContain('no limits with the id id?dry_run=true')
})

describe('a file with limits', () => {
  const LINES = 3_000

  const jsonLines = Array.from({ length: LINES }, (_, index) => {
    return JSON.stringify({ rule: 'per-user', key: `k${index}`, limits: [{ rate: '50/m' }] })
  })

  test('has warnings about keys that no check has', async () => {
    const file = write('invisible.csv', 'rule;key;rate\nper-user;acme\u200b;50/m\n')
    expect(await weir('import', file)).toMatch('1 limits are set')
    const problem = String.raw`key "acme\u200b" has an invisible character (U+200B)`
    expect(terminal.errors).toEqual([expect.stringMatching('^line 2: warning: key')])
    expect(terminal.errors.join()).toContain(problem)
    await weir('set', '--rule', 'per-user', '--key', 'acme\u200b', '--limits', '60/m')
    expect(terminal.errors.at(-1)).toContain(`warning: ${problem}`)
  })

  test('is imported, and exported in a form that can be imported', async () => {
    const file = write('limits.ndjson', jsonLines.join('\n'))
    expect(await weir('import', file)).toMatch(`${LINES} limits are set, 0 were set already`)
    expect(await limitOf('per-user', `k${LINES - 1}`)).toBe(50)
    const csv = join(folder, 'limits.csv')
    expect(await weir('export', '--format', 'csv', '--out', csv)).toBe('ok')
    await weir('export')
    expect(terminal.file.trimEnd().split('\n')).toHaveLength(LINES)

    const other = await nodes.create({ name: 'other', rules: RULES })
    const otherAdmin = await other.listenAdmin('127.0.0.1:0')
    await run(['limits', 'import', csv, '--admin', otherAdmin], terminal)
    expect(await other.check({ rule: 'per-user', key: 'k7', cost: 0 })).toMatchObject({ limit: 50 })
    expect(readFileSync(csv, 'utf8')).toMatch(/^\ufeffrule,key,/)
  })

  test('can be undone with one command, except what was changed since, and undone again', async () => {
    await weir('set', '--rule', 'per-user', '--key', 'k0', '--limits', '10/m')
    const lines = [...jsonLines.slice(0, 600), jsonLines[0]?.replace('50/m', '51/m')]
    const printed = await weir('import', write('to-undo.ndjson', lines.join('\n')))
    const [, name = ''] = /limits undo --import (\w+)$/.exec(printed) ?? []
    await weir('set', '--rule', 'per-user', '--key', 'k1', '--limits', '60/m')
    const limits = () => Promise.all(['k0', 'k1', 'k2'].map((key) => limitOf('per-user', key)))
    expect(await limits()).toEqual([51, 60, 50])
    expect(await weir('undo', '--import', name, '--dry-run')).toMatch('599 limits would be')
    const undone = JSON.parse((await weir('undo', '--import', name, '-o', 'json')).slice(3))
    expect(await limits()).toEqual([10, 60, 5])
    expect(undone).toMatchObject({ stored: 599, done: true })
    const again = await weir('undo', '--import', undone.import)
    expect(await limits()).toEqual([51, 60, 50])
    const [, last = ''] = /limits undo --import (\w+)$/.exec(again) ?? []
    await weir('undo', '--import', last)
    expect(await limits()).toEqual([10, 60, 5])
    expect(await weir('undo', '--import', 'unknown')).toBe('rejected')
    expect(terminal.errors.join()).toMatch('no limits are from the import unknown')
  })

  test('says which lines have expired', async () => {
    const rows = [
      'rule,key,rate,expires',
      'per-user,old,50/m,2020-01-31',
      'per-user,new,50/m,2999-01-01',
    ]
    expect(await weir('import', write('expired.csv', rows.join('\n')))).toContain(
      '\n1 limit has expired and does not apply\n',
    )
    expect(terminal.errors).toEqual([
      'line 2: warning: expired at 2020-01-31, so these limits do not apply: set a later time, or remove the line',
    ])
    expect([await limitOf('per-user', 'old'), await limitOf('per-user', 'new')]).toEqual([5, 50])
  })

  test('changes nothing if a line is invalid, unless invalid lines are skipped', async () => {
    const lines = [...jsonLines.slice(0, 5), '{"rule":"per-user","key":"x"}', 'oops']
    const file = write('invalid.ndjson', lines.join('\n'))
    expect(await weir('import', file)).toBe('rejected')
    expect(terminal.errors.join('\n')).toMatch(
      /line 6: missing property "limits".*line 7: not JSON/s,
    )
    expect(await limitOf('per-user', 'k0')).toBe(5)
    expect(await weir('import', file, '--skip-invalid')).toMatch('5 limits are set')
    expect(await limitOf('per-user', 'k0')).toBe(50)
  })
})

test('changes name the key that the user has typed, also if only its hash is stored', async () => {
  const secretFile = join(folder, 'secret.key')
  writeFileSync(secretFile, `/key/swarm/psk/1.0.0/\n/base16/\n${'ab'.repeat(32)}\n`, {
    mode: 0o600,
  })
  const cluster = { secretFile }
  const hashing = await nodes.create({ name: 'hashing', rules: RULES, limitKeys: 'hash', cluster })
  admin = await hashing.listenAdmin('127.0.0.1:0')
  const key = ['--rule', 'per-user', '--key', 'a "b"']
  await weir('set', ...key, '--limits', '50/m')
  expect(await weir('rm', ...key)).toBe('ok\noverride of per-user for "a \\"b\\"" is removed')
  expect(await weir('undo', ...key)).toMatch('for "a \\"b\\"" is added: 50/m')
  expect(await weir('undo', ...key, '-o', 'json')).toMatch('a \\\\\\"b')
})

test('an import that ends early says what is stored, and how to undo it', async () => {
  const progress = { stored: 250, unchanged: 0, invalid: 0, unreplicated: 0, import: 'abc' }
  const error = { detail: 'the disk is full' }
  const server = await startScripted(() => {
    return { status: 200, body: `${JSON.stringify({ lines: 200, ...progress, error })}\n` }
  })
  const file = write('interrupted.ndjson', '{}')
  const commands = [
    ['import', file, '--skip-invalid'],
    ['undo', '--import', 'xyz'],
  ]
  for (const command of commands) {
    terminal.errors.length = 0
    const exit = await run(['limits', ...command, '--admin', server.url], terminal)
    expect(exit).toBe('rejected')
    expect(terminal.errors.join('\n')).toMatch(
      /the disk is full\n250 limits are stored already: .*\n.* weir limits undo --import abc/,
    )
  }
})

test('limits set says what it suspends, and what applies afterwards', async () => {
  const acme = ['--rule', 'api', '--key', 'acme']
  expect(await weir('set', ...acme, '--limits', '[{"rate":"50/month"}]')).toContain(
    'the key keeps these limits in place of those of its tier, also after a change of tier (free: 5/m burst 5)',
  )
  expect(await weir('block', ...acme, '--until', '2099-12-31')).toMatch(/\nafterwards: 50\/month$/)
  expect(await weir('list')).toContain('2100-01-01T00:00:00.000Z, then 50/month')
  await run(['reset', ...acme, '--admin', admin], terminal)
  expect(terminal.printed.at(-1)).toMatch(/weir limits rm --rule api --key acme$/)
})

test('limits grant adds to a quota once, until limits revoke', async () => {
  await weir('set', ...ACME, '--limits', '[{"rate":"50/year"}]')
  const grant = [...ACME, '--id', 'ticket-1']
  expect(await weir('grant', ...grant, '--amount', '7')).toContain('is added: 7 more in the year')
  expect(await weir('grant', ...grant, '--amount', '7')).toBe(
    'ok\nnothing changes: this was done already',
  )
  expect(await limitOf('per-user', 'acme')).toBe(57)
  expect(await weir('grants')).toMatch(/per-user +acme +7 +year .* active .* ticket-1/)
  expect(await weir('revoke', ...grant)).toContain('is revoked')
  expect(await limitOf('per-user', 'acme')).toBe(50)
})

test('limits set does not present an expired block as the former limits', async () => {
  await weir('block', ...ACME, '--until', '2001-01-01')
  expect(await weir('set', ...ACME, '--limits', '9/m')).toContain('is added: 9/m burst 9, instead')
})

test('limits export says that it leaves out grants', async () => {
  await weir('set', ...ACME, '--limits', '50/year')
  await weir('export')
  expect(terminal.errors).toEqual([])
  await weir('grant', ...ACME, '--id', 'ticket-1', '--amount', '7')
  await weir('export')
  expect(terminal.errors).toEqual([expect.stringContaining('an export has no grants')])
})

test('limits history has no row without a name for a restored removal', async () => {
  const backup = join(folder, 'removal.backup')
  await weir('set', ...ACME, '--limits', '50/year')
  await weir('rm', ...ACME)
  expect(await run(['backup', backup, '--admin', admin], terminal)).toBe('ok')
  node = await nodes.create({ name: 'next', rules: RULES })
  admin = await node.listenAdmin('127.0.0.1:0')
  expect(await run(['restore', backup, '--admin', admin], terminal)).toBe('ok')
  expect(await weir('history')).not.toContain('(unknown)')
  expect(terminal.errors.at(-1)).toContain('not listed: 1 removal')
  expect(await weir('history', ...ACME)).toMatch(/per-user +acme .* removed/)
})

test('limits rm says that it has removed an entry that equals the rules file', async () => {
  await weir('set', '--rule', 'per-user', '--limits', '5/m')
  expect(await weir('rm', '--rule', 'per-user')).toContain('the entry is removed')
})
