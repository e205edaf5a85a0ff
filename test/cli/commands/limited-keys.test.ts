import { beforeEach, expect, test } from 'vitest'
import { followRefusals } from '../../../src/cli/commands/tail.ts'
import { showTopKeys } from '../../../src/cli/commands/top.ts'
import { run } from '../../../src/cli/program.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../../support/in-process/test-node.ts'
import { outputOf } from '../command-output.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

const RULES = [
  { name: 'per-user', limits: [{ rate: '2/m' }] },
  { name: 'trial', mode: 'shadow', limits: [{ rate: '1/m' }] },
]

const nodes = nodesToClose()
let node: TestNode
let admin: string

beforeEach(async () => {
  node = await nodes.create({ name: 'solo', rules: { version: 1, rules: RULES } })
  admin = await node.listenAdmin('127.0.0.1:0')
})

const weir = (...args: string[]) => outputOf(...args, '--admin', admin)

async function check(rule: string, key: string, times: number): Promise<void> {
  for (let n = 0; n < times; n++) await node.check({ rule, key })
}

test('weir top lists the keys that are refused most', async () => {
  expect(await weir('top')).toEqual(['ok', 'no key was refused in the last 5 minutes'])
  await check('per-user', 'acme', 21)
  await check('per-user', '\u009b31mred', 3)
  await check('trial', 'bob', 2)
  expect(await weir('top')).toEqual([
    'ok',
    '**RULE       KEY            REFUSED   SHARE**',
    'per-user   acme           19        95 %',
    'per-user   \\u009b31mred   1         5.0 %',
    'trial      bob            1         100 %',
    'in the last 5 minutes, on all nodes',
    'rule trial is in shadow mode: these checks were allowed',
  ])
  expect(await weir('top', '--rule', 'per-user', '--used', '--limit', '1')).toEqual([
    'ok',
    '**RULE       KEY    USED   SHARE**',
    'per-user   acme   2      50 %',
    'in the last 5 minutes, on all nodes',
  ])
})

test('weir top prints JSON without control characters', async () => {
  await check('per-user', '\u009b31m\u202e', 3)
  const [, json = ''] = await weir('top', '--json')
  expect(json).toContain('\\u009b31m\\u202e')
  expect(JSON.parse(json).rules[0].keys).toEqual([{ key: '\u009b31m\u202e', count: 1, error: 0 }])
})

test('weir top --watch shows the list again and again', async () => {
  const terminal = new RecordedTerminal()
  let rounds = 0
  const isWanted = () => {
    rounds += 1
    return rounds < 2
  }
  const options = { admin, output: 'table', limit: 3, watch: true } as const
  expect(await showTopKeys(options, terminal, isWanted)).toBe('ok')
  const list = ['(cleared)', 'no key was refused in the last 5 minutes']
  expect(terminal.printed).toEqual([...list, ...list])
})

test('weir explain says how often and since when a key is refused', async () => {
  await check('per-user', 'acme', 5)
  const url = await node.listen('127.0.0.1:0')
  const terminal = new RecordedTerminal()
  await run(['explain', '--url', url, '--rule', 'per-user', '--key', 'acme'], terminal)
  const text = /^ {2}refused 3 times in the last 5 minutes, since 20\S+Z$/m
  expect(terminal.printed.join('\n')).toMatch(text)
})

test('weir top explains a wrong rule', async () => {
  const [exit, error] = await weir('top', '--rule', 'per-usr')
  expect([exit, error]).toEqual(['rejected', expect.stringContaining('per-user')])
})

test('weir tail shows former and new refusals, each once', async () => {
  await check('per-user', 'ann\u001b[2J', 3)
  const terminal = new RecordedTerminal()
  let polls = 0
  const isWanted = () => {
    polls += 1
    if (polls === 1) void check('per-user', 'bob', 3)
    return terminal.printed.length < 2 && polls < 30
  }
  const exit = await followRefusals({ admin, output: 'table' }, terminal, isWanted)
  expect([exit, ...terminal.printed]).toEqual([
    'ok',
    expect.stringContaining(
      '  per-user  ann\\u001b[2J  over_limit  limit=2  node=solo  owner=solo',
    ),
    expect.stringMatching(/^\d{4}-\d\d-\d\dT\S+ {2}per-user {2}bob {2}over_limit/),
  ])
})

test('weir tail waits for a node that restarts', async () => {
  const terminal = new RecordedTerminal()
  let polls = 0
  const isWanted = () => {
    polls += 1
    if (polls === 1) void node.close()
    return terminal.errors.length === 0 && polls < 30
  }
  expect(await followRefusals({ admin, output: 'json' }, terminal, isWanted)).toBe('ok')
  expect(terminal.errors).toEqual([expect.stringMatching(/^no answer from .*; trying again$/)])
  expect((await weir('tail'))[0]).toBe('unreachable')
})
