import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import type { ExitCode } from '../../../src/base/terminal/exit-code.ts'
import { run } from '../../../src/cli/program.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

const RULES = {
  tiers: { free: { limits: [{ rate: '5/m' }] } },
  rules: [
    {
      name: 'api',
      match: { path: '/api/**' },
      key: '{ip}',
      tier: '{descriptor.plan}',
      tier_default: 'free',
    },
    { name: 'login', match: { path: '/login' }, key: '{header.x-user}', limits: [{ rate: '3/m' }] },
    {
      name: 'tried',
      mode: 'shadow',
      limits: [{ rate: '1/m' }, { rate: '30/h', algorithm: 'sliding-window' }],
    },
  ],
  overrides: [{ rule: 'api', key: '10.*', limits: [{ rate: '7/m' }], reason: 'the office' }],
}

let node: TestNode
let url: string
let terminal: RecordedTerminal

beforeAll(async () => {
  node = await startTestNode({ name: 'solo', rules: RULES, clock: { nowMs: () => 60_000 } })
  url = await node.listen('127.0.0.1:0')
  for (const ip of ['192.0.2.1', '192.0.2.1', '10.0.0.1'])
    await node.check({ rule: 'api', key: ip })
})
afterAll(() => node.close())
beforeEach(() => {
  terminal = new RecordedTerminal()
})

const explain = (...args: string[]): Promise<ExitCode> =>
  run(['explain', '--url', url, ...args], terminal)

describe('weir explain', () => {
  it('prints the matching rules of a request with tier and counts', async () => {
    expect(await explain('--path', '/api/x', '--ip', '192.0.2.1')).toBe('ok')
    expect(terminal.printed).toEqual([
      '**rule api   MATCH   key "192.0.2.1"   owner solo**',
      '  tier free',
      '  limit 5/m burst 5   in use 2   recently admitted: solo 2',
      'rule login   no match: "/api/x does not match /login"',
      'rule tried   no match: "checks name the rule and a key themselves"',
      '=> ALLOW 3 of 5 left of api, full again in 24.0 s; exact, overshoot bound 0',
    ])
  })

  it('prints the override of a key and takes no tokens', async () => {
    for (let time = 0; time < 2; time++) await explain('--rule', 'api', '--key', '10.0.0.1')
    expect(terminal.printed.slice(-3)).toEqual([
      '  override "10.*" ("the office")',
      '  limit 7/m burst 7   in use 1   recently admitted: solo 1',
      '=> ALLOW 6 of 7 left of api, full again in 8.6 s; exact, overshoot bound 0',
    ])
  })

  it('prints no refill time for a full key', async () => {
    await explain('--rule', 'api', '--key', '192.0.2.9')
    expect(terminal.printed.at(-1)).toBe('=> ALLOW 5 of 5 left of api; exact, overshoot bound 0')
  })

  it('prints the missing value of a request', async () => {
    await explain('--path', '/login')
    expect(terminal.printed).toContain('**rule login   MATCH   no header.x-user   not counted**')
    expect(terminal.printed.at(-1)).toBe('=> DENY key_missing by login')
    await explain('--path', '/login', '--header', 'X-User=ada', '--descriptor', 'a=b', '-o', 'json')
    expect(JSON.parse(terminal.printed.at(-1) ?? '')).toMatchObject({
      explain: { rules: [{ rule: 'login', key: 'ada' }] },
    })
  })

  it('does not deny in shadow mode', async () => {
    await node.check({ rule: 'tried', key: 'a' })
    await explain('--rule', 'tried', '--key', 'a')
    expect(terminal.printed.slice(1)).toEqual([
      '  in shadow mode',
      '  limit 1/m burst 1   in use 1   recently admitted: solo 1',
      '  limit 30/h sliding-window   in use 1   recently admitted: solo 1',
      '=> ALLOW 0 of 1 left of tried, full again in 60.0 s; exact, overshoot bound 0',
    ])
  })

  it('requires both a rule and a key, or neither', async () => {
    expect(await explain('--rule', 'api')).toBe('usage')
    expect(await explain('--header', 'x')).toBe('usage')
  })
})
