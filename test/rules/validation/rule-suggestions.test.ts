import { expect, it } from 'vitest'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'

const HOURLY = [{ rate: '100/h', burst: 20 }]
const FIRST_HIT = { algorithm: 'fixed-window', opens: 'first-hit' }
const TIERS = {
  free: { limits: [{ rate: '1000/month' }] },
  pro: { limits: [{ rate: '100/s' }, { rate: '9000/month' }] },
}

function overshootSuggestions(fields: object, rest: object = {}): string[] {
  const found: string[] = []
  parseRulesValue(
    { ...rest, rules: [{ name: 'a', overshoot: '25%', ...fields }] },
    {
      nowMs: 0,
      onWarning: () => undefined,
      onSuggestion: ({ code, message }) => code === 'overshoot_needs_rate' && found.push(message),
    },
  )
  return found
}

it.each([
  [{ limits: HOURLY }, '100/h burst 20'],
  [{ limits: HOURLY, overshoot: '1/node' }, '100/h burst 20'],
  [{ limits: [{ rate: '1000/month' }] }, '1000/month'],
  [{ limits: [{ rate: '100/m', ...FIRST_HIT }] }, '100/m'],
  [{ limits: [{ rate: '100/m' }, { rate: '1000/d', burst: 50 }] }, '1000/d burst 50'],
])('a rule with %j learns that its overshoot ends above 8 nodes', (fields, limit) => {
  expect(overshootSuggestions(fields)).toEqual([
    expect.stringMatching(`^above 8 nodes, the owner decides each check, .* ${limit}`),
  ])
})

it('the suggestion for an overshoot names only the tier without a rate', () => {
  const fields = { tier: '{descriptor.plan}', tier_default: 'free' }
  expect(overshootSuggestions(fields, { tiers: TIERS })).toEqual([
    expect.stringContaining('of tier "free"'),
  ])
})

it.each([
  { limits: [{ rate: '100/m' }] },
  { limits: [{ rate: '10/s' }, { rate: '1000/month' }] },
  { limits: HOURLY, headers: 'none' },
  { limits: HOURLY, overshoot: 0 },
  { limits: HOURLY, mode: 'off' },
  { limits: HOURLY, limits_from_request: true },
  // These have the warning that their overshoot has no effect at all.
  { limits: HOURLY, block: '1m' },
  { limits: [{ rate: '100/s', ...FIRST_HIT }] },
  { limits: [{ rate: '100/h', algorithm: 'leaky-bucket' }] },
  { limits: [{ rate: '3/h' }] },
])('a rule with %j gets no suggestion for its overshoot', (fields) => {
  expect(overshootSuggestions(fields)).toEqual([])
})
