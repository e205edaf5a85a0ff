import { expect, test } from 'vitest'
import { checkRules } from '../../../../src/cli/commands/rules/rules.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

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
  [`${TIERED}, tiers_count: apart`, TIERS],
  [TIERED, TIERS.replace('10/m', '0/month')],
]

/** What `--strict` says with each column. `.`: it passes. `w`: a warning fails it. `e`: an error. */
const ROWS: readonly (readonly [settings: string, results: string])[] = [
  ['mode: enforce', '............'],
  ['mode: shadow', '............'],
  ['cost: 20', '.eee......e.'],
  ['overshoot: 1', '.....www....'],
  ['overshoot: 11', '.ww..www..w.'],
  ['overshoot: 2000', 'wwwwwwww..ww'],
  ['overshoot: 5%', '.ww..www..w.'],
  ['overshoot: 0.05%', 'wwwwwwww..ww'],
  ['overshoot: 100%', '.....www....'],
  ['overshoot: 11, cost: 20', 'weeewwww..ew'],
  ['overshoot: 5, cost: 10', 'wwwwwwww..ww'],
  ['overshoot: 5%, cost: 10', 'www.wwww..w.'],
  ['overshoot: 2000, cost: 10', 'wwwwwwww..ww'],
  ['overshoot: 11, limits_from_request: true', '......ww..w.'],
  ['overshoot: 5, block: 1m', 'wwwwwwwwwwww'],
  ['drain_on_deny: true', '............'],
  ['leases: true', '.....www....'],
  ['regions: lease', '.....www....'],
  ['on_partition: share', '............'],
  ['on_partition: open', '............'],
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

test.for(ROWS)(
  'with %s, --strict refuses exactly the rules with warnings',
  async ([settings, row]) => {
    let results = ''
    for (const column of COLUMNS) {
      const { result, messages } = await check(fileOf(settings, column))
      expect(messages.some((line) => line.includes(' warning: '))).toBe(result === 'w')
      results += result
    }
    expect(results).toBe(row)
  },
)

test.for([
  [fileOf('overshoot: 11', [TIERED, TIERS]), 'of tier "free", so only 10 applies'],
  [fileOf('overshoot: 5%', [TIERED, TIERS]), 'of tier "free" is less than one token'],
  [fileOf('overshoot: 11, cost: 20', ['limits: [{ rate: 100/m }]']), 'less than the cost 20'],
] as const)(
  '--strict refuses an overshoot that does not suit all keys: %s',
  async ([text, why]) => {
    const { result, messages } = await check(text)
    expect([result, messages[0]]).toEqual(['w', expect.stringContaining(why)])
  },
)

test('--strict passes rules with a suggestion', async () => {
  expect(await check(fileOf('overshoot: 25%', ['limits: [{ rate: 100/h }]']))).toEqual({
    result: '.',
    messages: [expect.stringContaining('[overshoot_needs_rate]')],
  })
})
