import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../../../support/in-process/test-node.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

// `weir limits list --all`, against a real node.

const RULES = {
  defaults: { algorithm: 'sliding-window' },
  tiers: { free: { limits: [{ rate: '5/m' }] }, pro: { limits: [{ rate: '50/m' }] } },
  rules: [
    { name: 'per-user', limits: [{ rate: '5/m' }] },
    { name: 'api', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'trial', limits: [{ rate: '9/m' }], mode: 'shadow' },
  ],
  overrides: [
    { rule: 'per-user', key: 'acme', limits: [{ rate: '0/s' }], reason: 'abuse' },
    { rule: 'per-user', key: 'team-*', limits: 'unlimited' },
    { rule: 'api', key: 'old', limits: 'unlimited', expires: '2020-01-01T00:00:00Z' },
  ],
}
const ACME = ['--rule', 'per-user', '--key', 'acme']

interface Row {
  readonly id: string
  readonly rule?: string
  readonly key?: string
  readonly tier?: string
  readonly limits: unknown
  readonly origin?: string
  readonly problem?: string
}

const nodes = nodesToClose()
let node: TestNode
let admin: string
let terminal: RecordedTerminal

beforeEach(async () => {
  terminal = new RecordedTerminal()
  await start({})
})

async function start(options: object): Promise<void> {
  node = await nodes.create({ name: 'solo', rules: RULES, ...options })
  admin = await node.listenAdmin('127.0.0.1:0')
}

async function weir(...args: string[]): Promise<string> {
  terminal.printed.length = 0
  const exit = await run(['limits', ...args, '--admin', admin], terminal)
  return [exit, ...terminal.printed].join('\n')
}

async function list(...args: string[]): Promise<Row[]> {
  const [, ...lines] = (await weir('list', '--json', ...args)).split('\n')
  return lines.map((line) => JSON.parse(line))
}

/** `per-user/acme: file` */
function summaryOf(rows: readonly Row[]): string[] {
  return rows.map(({ rule, key = '*', tier, origin }) => `${rule ?? tier}/${key}: ${origin}`)
}

const FILE = [
  'per-user/*: file',
  'api/*: file',
  'trial/*: file',
  'free/*: file',
  'pro/*: file',
  'per-user/acme: file',
  'per-user/team-*: file',
  'api/old: file',
]

describe('the list of all limits', () => {
  test('has those of the rules file only if it is asked for them', async () => {
    await weir('set', '--rule', 'per-user', '--key', 'new', '--limits', '7/m')
    expect(summaryOf(await list())).toEqual(['per-user/new: undefined'])
    const all = await list('--all')
    expect(summaryOf(all)).toEqual([...FILE, 'per-user/new: run_time'])
    expect(all.map(({ limits }) => limits)).toEqual([
      [{ rate: '5/m' }],
      { tier: '{descriptor.plan}', tier_default: 'free' },
      [{ rate: '9/m' }],
      [{ rate: '5/m' }],
      [{ rate: '50/m' }],
      [{ rate: '0/s' }],
      'unlimited',
      'unlimited',
      [{ rate: '7/m' }],
    ])
    expect(all.flatMap(({ problem }) => problem ?? [])).toEqual([
      'rule "trial" is in shadow mode: it refuses nothing',
      'expired at 2020-01-01T00:00:00.000Z',
    ])
  })

  test('has the limits in force in place of those that they replace', async () => {
    await weir('set', ...ACME, '--limits', '7/m')
    await weir('set', '--rule', 'per-user', '--limits', '6/m')
    await weir('set', '--tier', 'pro', '--limits', '70/m')
    const replaced = ['per-user/acme: file', 'per-user/*: file', 'pro/*: file']
    const all = summaryOf(await list('--all'))
    expect(all.slice(0, 5)).toEqual(FILE.filter((row) => !replaced.includes(row)))
    const set = replaced.map((row) => row.replace('file', 'run_time'))
    expect(all.slice(5).sort()).toEqual(set.sort())
    await weir('rm', ...ACME)
    expect(summaryOf(await list('--all', ...ACME))).toEqual(['per-user/acme: file'])
  })

  test('can be filtered and read in pages like that of the limits that are set', async () => {
    await weir('set', '--rule', 'api', '--key', 'acme', '--limits', '7/m')
    const acme = ['per-user/acme: file', 'api/acme: run_time']
    expect(summaryOf(await list('--all', '--key', 'acme'))).toEqual(acme)
    expect(summaryOf(await list('--all', '--tier', 'pro'))).toEqual(['pro/*: file'])
    expect(summaryOf(await list('--all', '--rule', 'api'))).toEqual([
      ...['api/*: file', 'api/old: file', 'api/acme: run_time'],
    ])
    const rows: Row[] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const url = `${admin}/api/v1/rate-limits?origin=all&limit=2&after=${after}`
      const page = (await (await fetch(url)).json()) as { limits: Row[]; next?: string }
      expect(page.limits.length).toBeGreaterThan(0)
      rows.push(...page.limits)
      after = page.next
    }
    expect(summaryOf(rows)).toEqual([...FILE, 'api/acme: run_time'])
  })

  test('says in the table who has set them, and whether there are more', async () => {
    const table = await weir('list', '--all')
    expect(table).toMatch(/^per-user +acme +blocked +- +- +rules file +abuse /m)
    expect(table).toMatch(/^api +\* +of tier \{descriptor.plan\}, otherwise free /m)
    expect(table).toMatch(/\n8 limits$/)
    expect(await weir('list', '--all', '--limit', '2')).toMatch(
      /\n2 limits; there are more: raise --limit$/,
    )
  })
})

test('limits of the rules file cannot be removed, and the error says where they can change', async () => {
  const [limit] = await list('--all', ...ACME)
  for (const selection of [[limit?.id ?? ''], ACME]) {
    expect(await weir('rm', ...selection)).toBe('rejected')
    expect(terminal.errors.at(-1)).toContain(
      'Change limits of the rules file or of --rls-config in that file',
    )
  }
  expect(summaryOf(await list('--all', ...ACME))).toEqual(['per-user/acme: file'])
})

test('a listed limit of the rules file can be sent back with other limits', async () => {
  const [limit] = await list('--all', ...ACME)
  const body = JSON.stringify({ ...limit, limits: [{ rate: '8/m' }] })
  const headers = { 'content-type': 'application/json' }
  const sent = await fetch(`${admin}/api/v1/rate-limits`, { method: 'POST', headers, body })
  expect(sent.status).toBe(201)
  expect(await node.check({ rule: 'per-user', key: 'acme' })).toMatchObject({ limit: 8 })
})

test('if only hashes of keys are stored, these replace the keys of the rules file, too', async () => {
  const secretFile = join(folderOfTest().folder, 'secret.key')
  const secret = `/key/swarm/psk/1.0.0/\n/base16/\n${'ab'.repeat(32)}\n`
  writeFileSync(secretFile, secret, { mode: 0o600 })
  await start({ limitKeys: 'hash', cluster: { secretFile } })
  await weir('set', ...ACME, '--limits', '7/m')
  const [limit, ...others] = await list('--all', ...ACME)
  expect(limit).toMatchObject({ key_hash: expect.any(String), origin: 'run_time' })
  expect(others).toEqual([])
})

test('an unknown rule is an error, and not an empty list', async () => {
  expect(await weir('list', '--all', '--rule', 'per-usr')).toBe('rejected')
  expect(terminal.errors.join('\n')).toContain('per-user')
})
