import { expect, test } from 'vitest'
import { parseRules } from '../../../src/rules/loading/load.ts'
import { differences } from '../../../src/rules/rules-diff.ts'
import { findWarnings } from '../../../src/rules/validation/rule-warnings.ts'
import { outputOf } from '../../cli/command-output.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { write } = temporaryFolder()

const fileOf = (line: string) =>
  `version: 1\nrules:\n  - name: api\n    limits: [{ rate: 20/s }]\n    ${line}\n`
const bookOf = (line: string) => parseRules(fileOf(line), 'f')

function tieredBookOf(fields: string) {
  const text = `version: 1
tiers: { free: { limits: [{ rate: 5/s }] }, pro: { limits: [{ rate: 50/s }] } }
rules: [{ name: api, tier: "{descriptor.plan}", tier_default: free, ${fields} }]
overrides: [{ rule: api, key: acme, limits: [{ rate: 7/s }] }]`
  return parseRules(text, 'f')
}

test.each([
  ['11', { tokens: 11 }],
  ['2/node', { tokens: 2, isPerNode: true }],
  ['25%', { percent: 25 }],
  ['25 %', { percent: 25 }],
  ['"100%"', { percent: 100 }],
  ['12.5%', { percent: 12.5 }],
])('the counter of a rule gets the overshoot %s', (text, overshoot) => {
  expect(bookOf(`overshoot: ${text}`).coreRules[0]?.overshoot).toEqual(overshoot)
})

test.each(['-1', '1.5', '101%', 'true', 'some', '"11"'])('the overshoot %s is an error', (text) => {
  expect(() => bookOf(`overshoot: ${text}`)).toThrow(
    'overshoot must be a share of the burst from 0% to 100% such as 25%, a whole number of tokens from 0 to 4294967295, or tokens for each node such as 1/node, not ',
  )
})

test.each([
  ['1/pod', '1/node'],
  ['1/nodes', '1/node'],
  ['0.5/node', '1/node'],
  ['2 per Node', '2/node'],
])('the overshoot %s gets the correction %s', (text, correction) => {
  expect(() => bookOf(`overshoot: ${text}`)).toThrow(`(did you mean "${correction}"?)`)
})

test('a number of tokens in quotes gets its correction', () => {
  expect(() => bookOf('overshoot: "11"')).toThrow('(remove the quotes: 11)')
})

test('an overshoot changes the version of the rules, unless it is 0', () => {
  const versions = ['0', '0%', '5', '5%', '5/node', '5 / node', '0/node'].map(
    (text) => bookOf(`overshoot: ${text}`).version,
  )
  const { version } = bookOf('')
  expect(versions.slice(0, 2)).toEqual([version, version])
  expect(new Set(versions).size).toBe(4)
})

test('the list of rules and their differences show the overshoot', async () => {
  const changes = differences(bookOf('').definition, bookOf('overshoot: 25 %').definition)
  expect(changes).toEqual(['rule api: overshoot 0 -> 25%'])
  const lines = await outputOf('rules', 'check', write('rules.yaml', fileOf('overshoot: 11')))
  expect(lines.join('\n')).toMatch(/MODE +OVERSHOOT.*\n.*enforce +11/)
})

test.each(['block: 1m', 'drain_on_deny: true'])('no counter has an overshoot with %s', (field) => {
  const { coreRules } = tieredBookOf(`overshoot: 4, tiers_count: together, ${field}`)
  expect(coreRules.filter((rule) => rule.overshoot ?? rule.tierLimits)).toEqual([])
})

test('a counter with overshoot knows which of its limits belong to tiers', () => {
  const burstsOf = (fields: string) =>
    tieredBookOf(fields).coreRules.flatMap(({ tierLimits = [] }) =>
      tierLimits.flat().map(({ burst }) => burst),
    )
  expect(burstsOf('overshoot: 4')).toEqual([5, 50])
  expect(burstsOf('overshoot: 4, tiers_count: apart')).toEqual([])
  expect(burstsOf('tiers_count: together')).toEqual([])
})

test.each([
  ['5', []],
  ['20%', []],
  ['5/node', []],
  ['6', ['of tier "free", so only 5 applies']],
  ['51/node', ['"free", so only 5/node applies', '"pro", so only 50/node applies']],
  ['2%', ['of the burst 5 of tier "free" is less than one token']],
  [
    '1/node, cost: 2',
    ['less than the cost 2, so the owner decides each check: raise the burst', 'raise it,'],
  ],
])('the overshoot %s gets a warning for each tier that it does not suit', (text, parts) => {
  const { definition } = tieredBookOf(`overshoot: ${text}`)
  expect(findWarnings(definition, 0).map(({ message }) => message)).toEqual(
    parts.map((part) => expect.stringContaining(part)),
  )
})

test.each([
  ['20/s', ['overshoot_unused']],
  ['20/m', []],
])('a first-hit window of %s gets a warning only if it is too short', (rate, codes) => {
  const limit = `${rate}, algorithm: fixed-window, opens: first-hit`
  const { definition } = parseRules(fileOf('overshoot: 4').replace('20/s', limit), 'f')
  expect(findWarnings(definition, 0).map(({ code }) => code)).toEqual(codes)
})
