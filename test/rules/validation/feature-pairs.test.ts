import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { DIAGNOSTICS } from '../../../src/base/documents/diagnostic-code.ts'
import { DEFAULT_ON_PARTITION, type Rule } from '../../../src/core/limiter/policy.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { RulesError } from '../../../src/rules/loading/rules-error.ts'
import {
  CONDITIONS,
  FEATURES,
  type Feature,
  REFUSALS,
} from '../../../src/rules/validation/feature-pairs.ts'
import { limiterOf } from '../../support/core/limiters.ts'

const LIMITS = {
  token_bucket: { rate: '100/s' },
  leaky_bucket: { rate: '100/s', algorithm: 'leaky-bucket' },
  sliding_window: { rate: '100/s', algorithm: 'sliding-window' },
  fixed_window: { rate: '100/s', algorithm: 'fixed-window' },
  first_hit_window: { rate: '100/s', algorithm: 'fixed-window', opens: 'first-hit' },
  calendar_window: { rate: '100/day' },
  concurrency: { algorithm: 'concurrency', count: 100, expires: '1m' },
}

const SETTINGS = {
  tiers: { tiers_count: 'apart' },
  tiers_together: { tiers_count: 'together' },
  per_region: {},
  request_limits: { limits_from_request: true },
  shadow: { mode: 'shadow' },
  block: { block: '1m' },
  drain: { drain_on_deny: true },
  adapt: { adapt: { down_to: '50%', when: { errors: '5%' } } },
  leases: { leases: true },
  regions: { regions: 'lease' },
  envoy_budgets: { match: { domain: 'edge' }, key: '{rule}' },
  on_partition: { on_partition: 'closed' },
  fair: { on_partition: 'fair' },
}

/** Rules with both features, whose limits are all per region or all for the whole cluster. */
function rulesWith(...features: readonly Feature[]) {
  const own = features.flatMap((feature) => Reflect.get(LIMITS, feature) ?? [])
  const per = features.includes('per_region') && { per: 'region' }
  const limits = (own.length > 0 ? own : [LIMITS.token_bucket]).map((one) => ({ ...one, ...per }))
  const rule = Object.assign({ name: 'a' }, ...features.map((one) => Reflect.get(SETTINGS, one)))
  return features.includes('tiers') || features.includes('tiers_together')
    ? { tiers: { free: { limits } }, rules: [{ ...rule, tier: 'free', tier_default: 'free' }] }
    : { rules: [{ ...rule, limits }] }
}

function objections(rules: object): { readonly code: string; readonly message: string }[] {
  const found: ReturnType<typeof objections> = []
  try {
    parseRulesValue(rules, { nowMs: 0, onWarning: (warning) => found.push(warning) })
    return found
  } catch (error) {
    if (error instanceof RulesError) return [...error.problems]
    throw error
  }
}

const codesOf = (rules: object) => objections(rules).map(({ code }) => code)

test('a file is refused for exactly the pairs of the list', () => {
  const inFiles = Object.keys({ ...LIMITS, ...SETTINGS }) as Feature[]
  for (const [at, one] of inFiles.entries()) {
    for (const other of inFiles.slice(at + 1)) {
      const expected = REFUSALS.filter(({ feature, others, only }) => {
        const isPair =
          feature === one ? others.includes(other) : feature === other && others.includes(one)
        return isPair && [undefined, 'all_per_region', 'tiers_apart'].includes(only)
      })
      expect(codesOf(rulesWith(one, other)), `${one} with ${other}`).toEqual(
        expected.map(({ code }) => code),
      )
    }
  }
})

test('each warning, and no error, says what applies instead', () => {
  for (const { code, instead } of REFUSALS) {
    expect(instead === undefined, code).toBe(Reflect.get(DIAGNOSTICS, code) === 'error')
  }
})

test('a limit per region in a tier is refused with the reason', () => {
  expect(objections(rulesWith('tiers', 'per_region'))[0]?.message).toMatch(
    /^per: region is possible only in the limits of a rule itself/,
  )
})

test('a limit per region in a tier does not hide other refused pairs', () => {
  const tiers = { free: { limits: [{ rate: '9/s', per: 'region' }] } }
  const rules = [{ name: 'a', limits: [{ rate: '9/s' }], overshoot: 1, regions: 'lease' }]
  expect(codesOf({ tiers, rules }).sort()).toEqual(['needs_an_owner', 'per_region_misplaced'])
})

test.each([
  ['regions', 'of tier pro, whose owner decides', { regions: 'lease' }, { rate: '9/s' }],
  ['leases', 'of tier pro, whose owner decides', { leases: true }, LIMITS.leaky_bucket],
])('%s that do not fit a tier or the overrides get one warning', (_, text, setting, limit) => {
  const tiers = { free: { limits: [LIMITS.token_bucket] }, pro: { limits: [limit] } }
  const tiered = { name: 'a', tier: '{query.plan}', tier_default: 'free', ...setting }
  expect(objections({ tiers, rules: [tiered] })).toMatchObject([
    { message: expect.stringContaining(text) },
  ])
  const overrides = ['x', 'y'].map((key) => ({ rule: 'a', key, limits: [limit] }))
  const plain = { name: 'a', limits: [LIMITS.token_bucket], ...setting }
  expect(objections({ rules: [plain], overrides })).toMatchObject([
    { message: expect.stringContaining('of overrides[0]') },
  ])
})

test('a limit per region beside a common one does not prevent leases or allotments', () => {
  const limits = [LIMITS.token_bucket, { ...LIMITS.leaky_bucket, rate: '5/s', per: 'region' }]
  const rule = { name: 'a', limits, leases: true, regions: 'lease', on_partition: 'share' }
  expect(codesOf({ rules: [rule] })).toEqual([])
})

test('a default policy for splits is no mistake in a rule that counts per region', () => {
  expect(codesOf({ ...rulesWith('per_region'), defaults: { on_partition: 'share' } })).toEqual([])
})

const PER_REGION = { rate: '50/s', per: 'region' }

test.each([
  [{ block: '1m' }, ['fair', 'fair']],
  [{ regions: 'lease' }, ['open']],
  [{ limits: [PER_REGION], block: '1m' }, ['each', 'each']],
  [{ limits: [LIMITS.token_bucket, PER_REGION] }, ['open', 'each']],
])('by default, the counters of %j have %j', (settings, policies) => {
  const rules = [{ name: 'a', limits: [LIMITS.token_bucket], ...settings }]
  for (const file of [{ rules }, { defaults: { on_partition: 'fair' }, rules }]) {
    const counters = parseRulesValue(file).coreRules.filter(({ isInternal }) => !isInternal)
    const found = counters.map(({ regions, onPartition = DEFAULT_ON_PARTITION }) => {
      return regions === 'each' ? 'each' : onPartition
    })
    expect(found).toEqual(policies)
    expect(codesOf(file)).toEqual([])
  }
})

test('the list agrees with the core about the limits of each way to decide', () => {
  for (const algorithm of Object.keys(LIMITS) as Feature[]) {
    const [rule] = parseRulesValue(rulesWith(algorithm)).coreRules
    const stateWith = (setting: object) => limiterOf([{ ...rule, ...setting } as Rule]).rule('a')
    const isAccepted = (feature: Feature) => codesOf(rulesWith(algorithm, feature)).length === 0
    expect(stateWith({ leases: true })?.allowsLeases, algorithm).toBe(isAccepted('leases'))
    expect(stateWith({ regions: 'lease' })?.hasAllotments, algorithm).toBe(isAccepted('regions'))
  }
})

test('the reference lists the pairs that are errors', async () => {
  const nameOf = (feature: Feature) => {
    const name = FEATURES[feature]
    return /^\S+$|: |^weir /.test(name) ? `\`${name}\`` : name
  }
  const errors = REFUSALS.filter(({ instead }) => instead === undefined)
  const rows = errors.map(({ feature, others, only, reason }) => {
    const second = [others.map(nameOf).join(', '), ...(only ? [CONDITIONS[only]] : [])].join(', ')
    return `| ${nameOf(feature)} | ${second} | ${reason} |`
  })
  const table = ['| feature | with | reason |', '| --- | --- | --- |', ...rows]
  const path = fileURLToPath(new URL('../../../docs/reference/rules.md', import.meta.url))
  const updated = readFileSync(path, 'utf8').replace(
    /(?<=<!-- pairs:begin -->\n).*(?=<!-- pairs:end -->)/s,
    `${table.join('\n')}\n`,
  )
  await expect(updated, 'run "npm run surface"').toMatchFileSnapshot(path)
})
