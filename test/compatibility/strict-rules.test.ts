import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { checkRules, STRICT_WARNINGS } from '../../src/cli/commands/rules/rules.ts'
import { RecordedTerminal } from '../cli/recorded-terminal.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { samplesOf } from './samples.ts'

// Pipelines run `weir rules check --strict`, so it must pass each file that a release has passed.
// If a new warning fails a test here, give it a new code or `isAdvice`. Never change the table.

const { write } = temporaryFolder()

const TIERS = 'tiers: { free: { limits: [{ rate: 10/m }] }, pro: { limits: [{ rate: 1000/m }] } }'
const TIERED = 'tier: "{descriptor.plan}", tier_default: free'

/** The limits of a rule, and the rest of its file. */
const COLUMNS: readonly (readonly [limits: string, rest?: string])[] = [
  ['limits: [{ rate: 100/m }]'],
  ['limits: [{ rate: 10/m }]'],
  ['limits: [{ rate: 10/m }]', 'overrides: [{ rule: a, key: b, limits: [{ rate: 1000/m }] }]'],
  ['limits: [{ rate: 1000/m }]', 'overrides: [{ rule: a, key: b, limits: [{ rate: 10/m }] }]'],
  ['limits: [{ rate: 50/s }, { rate: 1000/month }]'],
  ['limits: [{ rate: 50/s, algorithm: fixed-window, opens: first-hit }]'],
  ['limits: [{ rate: 50/s, algorithm: leaky-bucket }]'],
  ['limits: [{ algorithm: concurrency, count: 50, expires: 1m }]'],
  ['limits: [{ rate: 0/month }]'],
  ['limits: unlimited'],
  [TIERED, TIERS],
  [`${TIERED}, tiers_count: together`, TIERS.replace('10/m', '0/month')],
]

/** What release 0.6.0 says with each column. `.`: it passes. `w`: a warning fails it. `e`: an error. */
const ROWS: readonly (readonly [settings: string, results: string])[] = [
  ['mode: enforce', '............'],
  ['mode: shadow', '............'],
  ['cost: 20', '.eee......e.'],
  ['overshoot: 1', '.....www....'],
  ['overshoot: 11', '.w...www....'],
  ['overshoot: 2000', 'wwwwwwww..ww'],
  ['overshoot: 5%', '.w...www....'],
  ['overshoot: 0.05%', 'wwwwwwww..ww'],
  ['overshoot: 100%', '.....www....'],
  ['overshoot: 11, cost: 20', '.eee.www..e.'],
  ['overshoot: 5, cost: 10', '.....www....'],
  ['overshoot: 5%, cost: 10', '.w...www....'],
  ['overshoot: 2000, cost: 10', 'wwwwwwww..ww'],
  ['overshoot: 11, limits_from_request: true', '......ww..w.'],
  ['overshoot: 5, block: 1m', 'wwwwwwwwwwww'],
  ['drain_on_deny: true', '....w.......'],
  ['leases: true', '.....www....'],
  ['decided_by: local', '....eeee...e'],
  ['regions: lease', '.....www....'],
  ['on_partition: share', '............'],
  ['on_partition: open, partition_weights: demand', '............'],
  ['billing_day: "{descriptor.since}"', 'wwww.wwwwwww'],
  ['headers: none, priority: low', '............'],
  ['key: "{ip}", match: { method: POST, path: /login }', '............'],
  ['key: "{header.x-api-key}", on_missing_key: skip', '............'],
]

async function check(text: string) {
  const terminal = new RecordedTerminal()
  const result = await checkRules({ file: write('rules.yaml', text), strict: true }, terminal).then(
    () => '.',
    ({ message }: Error) => (message.startsWith('--strict') ? 'w' : 'e'),
  )
  return { result, messages: terminal.errors }
}

function fileOf(settings: string, [limits, rest = '']: (typeof COLUMNS)[number]): string {
  return `version: 1\nrules: [{ name: a, ${settings}, ${limits} }]\n${rest}\n`
}

test.for(ROWS)('with %s, --strict judges rules as release 0.6.0 does', async ([settings, row]) => {
  let results = ''
  for (const column of COLUMNS) results += (await check(fileOf(settings, column))).result
  // An invalid file may become valid.
  const expected = [...row].map((one, at) => (one === 'e' ? results[at] : one)).join('')
  expect(results).toBe(expected)
})

test.for([
  [fileOf('overshoot: 11', [TIERED, TIERS]), 'of tier "free", so only 10 applies'],
  [fileOf('overshoot: 11, cost: 20', ['limits: [{ rate: 100/m }]']), 'less than the cost 20'],
] as const)('--strict prints advice, and passes: %s', async ([text, advice]) => {
  expect(await check(text)).toEqual({
    result: '.',
    messages: [
      expect.stringContaining(advice),
      expect.stringContaining('[partition_policy_unset]'),
      '--strict accepts 1 warning as advice',
    ],
  })
})

test('--strict refuses only the kinds of warnings that release 0.6.0 has', () => {
  const codes = readFileSync(samplesOf('0.6.0').pathOf('codes.txt'), 'utf8')
  expect([...STRICT_WARNINGS]).toEqual(codes.match(/\w+(?=` \(warning\))/g))
})
