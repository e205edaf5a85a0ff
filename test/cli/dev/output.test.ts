import { describe, expect, it } from 'vitest'
import { findExampleLimit } from '../../../src/cli/dev/examples.ts'
import { devAnnouncement, devInstructions } from '../../../src/cli/dev/output.ts'
import { DEMO_RULES } from '../../../src/rules/demo-rules.ts'
import { parseRules } from '../../../src/rules/loading/load.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

const rules = parseRules(DEMO_RULES, 'demo').coreRules

function nodes(count: number) {
  return Array.from({ length: count }, (_, i) => ({
    name: `n${i + 1}`,
    http: [`http://127.0.0.1:${8001 + i}`],
    admin: `http://127.0.0.1:${9001 + i}`,
    peer: [],
    pid: 101 + i,
  }))
}

describe('the output of weir dev', () => {
  it('as JSON has the addresses of the nodes and the rules in tokens per second', () => {
    expect(devAnnouncement(nodes(2), rules)).toEqual({
      nodes: [
        { name: 'n1', http: 'http://127.0.0.1:8001', admin: 'http://127.0.0.1:9001', pid: 101 },
        { name: 'n2', http: 'http://127.0.0.1:8002', admin: 'http://127.0.0.1:9002', pid: 102 },
      ],
      rules: [
        { name: 'demo', rate: 100, burst: 100 },
        { name: 'login', rate: 5 / 3600, burst: 5 },
        { name: 'plans', rate: 100 / (31 * 86_400), burst: 100 },
      ],
    })
  })

  it('says which of the usual ports are in use', () => {
    const announcement = devAnnouncement(nodes(1), rules)
    const lines = devInstructions(announcement, undefined, new RecordedTerminal(), [8080])
    expect(lines.join('\n')).toContain('Other programs use port 8080,')
    expect(instructions(1, DEMO_RULES)).not.toContain('Other programs')
  })

  it.each([1, 2, 3, 5])('as text has example checks for %i nodes', (count) => {
    const text = instructions(count, DEMO_RULES)
    expect(text.match(/\/v1\/(check|gate)/g)).toHaveLength(3)
    expect(text).toContain('**Watch it in a browser: http://127.0.0.1:9001**\n')
    expect(text).toContain('"login" is 5/h burst 5')
    expect(text).toContain('{"allowed":true, ... "remaining":4, ...')
    expect(text).toContain('cost=5')
    expect(text).toContain(`kill -9 ${100 + count}`)
    expect(text).not.toContain('undefined')
  })

  it.each([
    [
      'the slower rule',
      '{ name: a, limits: [{ rate: 9/s }] }, { name: b, limits: [{ rate: 5/m }] }',
      'b',
      5,
    ],
    [
      'the limit that is reached first',
      '{ name: a, limits: [{ rate: 9/m, burst: 3 }, { rate: 50/d }] }',
      'a',
      3,
    ],
    ['the default tier', '{ name: a, tier: "{descriptor.plan}", tier_default: free }', 'a', 7],
    ['an override for all keys', '{ name: c, limits: [{ rate: 5/m }] }', 'c', 8],
    [
      'a rule that denies',
      '{ name: a, limits: [{ rate: 1/d }], mode: shadow }, { name: b, limits: [{ rate: 5/m }] }',
      'b',
      5,
    ],
  ])('has checks of %s', (_, rules, name, burst) => {
    const text = instructions(3, withTiers(rules))
    expect(text).toContain(`?rule=${name}&key=bob&cost=${burst}'`)
  })

  it.each([
    ['tokens return before the second check', '{ name: a, limits: [{ rate: 100/s }] }'],
    [
      'the window may end before it',
      '{ name: a, limits: [{ rate: 5/m, algorithm: fixed-window }] }',
    ],
  ])('promises no denial if %s', (_, rules) => {
    const text = instructions(3, withTiers(rules))
    expect(text).toContain('"remaining":')
    expect(text).not.toContain('429')
  })

  it.each([
    ['unlimited', '{ name: a, limits: unlimited }'],
    ['off', '{ name: a, limits: [{ rate: 5/m }], mode: off }'],
  ])('promises nothing if all rules are %s', (_, rules) => {
    expect(instructions(3, withTiers(rules))).not.toMatch(/\/v1\/(check|gate)/)
  })
})

function instructions(count: number, rules: string): string {
  const book = parseRules(rules, 'rules')
  const announcement = devAnnouncement(nodes(count), book.coreRules)
  const example = findExampleLimit(book, 0)
  return devInstructions(announcement, example, new RecordedTerminal()).join('\n')
}

function withTiers(rules: string): string {
  const overrides = rules.includes('name: c')
    ? 'overrides: [{ rule: c, key: "*", limits: [{ rate: 8/m }] }]'
    : ''
  return `version: 1
tiers: { free: { limits: [{ rate: 7/m }] }, premium: { limits: unlimited } }
rules: [${rules}]
${overrides}`
}
