import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { processTerminal, type TerminalProcess } from '../../src/base/terminal/terminal.ts'
import { run } from '../../src/cli/program.ts'
import { startTestNode, type TestNode } from '../support/in-process/test-node.ts'
import { PatientClock } from '../support/patient-clock.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

// Keys, reasons and file names can come from anybody. They must not control the terminal, look like
// another text, or add lines to the output.

const HOSTILE = 'a\u001b[2J\u009b31m\u202eb\u2067\nFORGED'
const UNPRINTABLE = /[^\P{Cc}\n]|[\p{Zl}\p{Zp}\p{Bidi_Control}]|^FORGED/mu

const RULES = {
  rules: [
    { name: 'api', limits: [{ rate: '1/m' }], key: '{ip}' },
    { name: 'strict', limits: [{ rate: '1/m' }], match: { path: '/strict' }, key: '{ip}' },
  ],
  overrides: [{ rule: 'api', key: 'a*', limits: [{ rate: '2/m' }], reason: HOSTILE }],
}

const { folder, write } = temporaryFolder()
const file = (name: string, content: unknown) => {
  const text = typeof content === 'string' ? content : JSON.stringify(content)
  return write(`${HOSTILE.replace('[', '')} ${name}`, text)
}
const rules = file('rules.json', { version: 1, ...RULES })
const invalid = file('invalid.json', { version: 1, rules: [{ name: HOSTILE, [HOSTILE]: HOSTILE }] })
const odd = file('odd.json', {
  version: 1,
  rules: [{ ...RULES.rules[0], match: { path: `/${HOSTILE}` }, key: `{ip} ${HOSTILE}` }],
  overrides: [{ ...RULES.overrides[0], key: HOSTILE }],
})
const tests = file('tests.json', { requests: [{ rule: 'api', key: HOSTILE, expect: 'deny' }] })
const log = file('access.log', `10.0.0.1 - ${HOSTILE}\n`)
const limits = file('limits.ndjson', { rule: HOSTILE, key: HOSTILE, limits: [{ rate: HOSTILE }] })
const none = join(folder, HOSTILE)

const clock = new PatientClock()
let node: TestNode
let url: string
let admin: string

beforeAll(async () => {
  node = await startTestNode({ clock, name: 'solo', rules: RULES })
  url = await node.listen('127.0.0.1:0')
  admin = await node.listenAdmin('127.0.0.1:0')
  for (let time = 0; time < 5; time++) await node.check({ rule: 'api', key: HOSTILE })
})
afterAll(() => node.close())

async function weir(words: readonly string[]) {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()]
  const streams = { stdout: Object.assign(stdout, { isTTY: true }), stderr, env: { NO_COLOR: '1' } }
  await run(words, processTerminal(streams as unknown as TerminalProcess))
  return { printed: `${stdout.read() ?? ''}`, errors: `${stderr.read() ?? ''}` }
}

const ONE = ['--rule', 'api', '--key', HOSTILE]
const ABOUT = ['--author', HOSTILE, '--reason', HOSTILE]
const UNKNOWN = ['--rule', HOSTILE, '--key', HOSTILE]

describe('without a node', () => {
  test.each([
    ['rules', 'check', invalid],
    ['rules', 'check', odd],
    ['rules', 'check', none],
    ['rules', 'diff', rules, odd],
    ['rules', 'test', rules, tests],
    ['rules', 'replay', rules, log],
    ['rules', 'convert', none],
    ['serve', '--config', none],
    ['serve', '--fanout', HOSTILE],
    ['keygen', '--out', folder + HOSTILE.replace('[', '/')],
    [HOSTILE],
    ['check', '--cost', HOSTILE],
    ['sim', 'all', '--seeds', HOSTILE],
  ])('command %#', async (...words) => {
    const { printed, errors } = await weir(words)
    expect(`${printed}${errors}`).not.toMatch(UNPRINTABLE)
    expect(`${printed}${errors}`).toContain('\\u')
  })
})

describe('with a node', () => {
  test.each([
    ['check', '--url', ONE],
    ['check', '--url', UNKNOWN],
    ['check', '--url', ['--rule', 'api', '--key', HOSTILE.repeat(20)]],
    ['gate', '--url', UNKNOWN],
    ['peek', '--url', ONE],
    ['limits set', '--admin', [...ONE, ...ABOUT, '--limits', '1/m']],
    ['limits set', '--admin', [...UNKNOWN, '--limits', HOSTILE]],
    ['limits rm', '--admin', [HOSTILE]],
    ['limits list', '--admin', []],
    ['limits get', '--admin', ONE],
    ['limits history', '--admin', []],
    ['limits import', '--admin', [limits]],
    ['explain', '--url', ONE],
    ['explain', '--url', ['--ip', HOSTILE, '--path', HOSTILE, '--header', `x=${HOSTILE}`]],
    ['top', '--admin', []],
    ['compare', '--admin', []],
    ['reset', '--admin', ['--rule', 'api', '--key', 'FORGED']],
    ['rollout start', '--admin', ['--rule', 'api', '--limits', '9/m', ...ABOUT]],
    ['rollout abort', '--admin', ABOUT],
    ['rollout status', '--admin', []],
    ['cluster forget', '--admin', [HOSTILE]],
    ['cluster join', '--admin', [HOSTILE]],
    ['cluster status', '--admin', []],
    ['doctor', '--admin', []],
  ])('weir %s (%#)', async (command, option, words) => {
    const address = option === '--url' ? url : admin
    const all = [...command.split(' '), ...words, option, address]
    const table = await weir(all)
    expect(`${table.printed}${table.errors}`).not.toMatch(UNPRINTABLE)
    const json = await weir([...all, '-o', 'json'])
    expect(`${json.printed}${json.errors}`).not.toMatch(UNPRINTABLE)
    for (const line of json.printed.trim().split('\n'))
      expect(() => JSON.parse(line || '0')).not.toThrow()
  })

  test('weir limits export', async () => {
    const { printed } = await weir(['limits', 'export', '--format', 'csv', '--admin', admin])
    // Values in CSV files can have line ends.
    expect(printed.replaceAll('\nFORGED', '')).not.toMatch(UNPRINTABLE)
    expect(printed).toContain('\\u202e')
  })
})
