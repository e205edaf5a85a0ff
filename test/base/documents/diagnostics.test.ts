import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderError } from '../../../src/base/documents/diagnostic.ts'
import { DIAGNOSTICS, type DiagnosticCode } from '../../../src/base/documents/diagnostic-code.ts'
import { YAML_BYTES_MAX } from '../../../src/base/documents/yaml-document.ts'
import type { ExitCode } from '../../../src/base/terminal/exit-code.ts'
import { run } from '../../../src/cli/program.ts'
import {
  loadConfiguration,
  type OptionSources,
  OptionsError,
} from '../../../src/cli/server/configuration.ts'
import { findWithoutEffect } from '../../../src/cli/server/ratelimit-warnings.ts'
import { loadConfig } from '../../../src/rules/envoy/load-config.ts'
import { loadRules, parseRules, parseRulesValue } from '../../../src/rules/loading/load.ts'
import { RulesError } from '../../../src/rules/loading/rules-error.ts'
import type { WarningListener } from '../../../src/rules/loading/warning-listener.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { folder, write } = temporaryFolder()

const NOW_MS = Date.UTC(2026, 0, 1)

/** Returns the lines that an operator sees. */
type Lines = () => Promise<string>

function messagesOf(load: (listener: WarningListener) => unknown): Lines {
  return async () => {
    const warnings: string[] = []
    const onWarning: WarningListener['onWarning'] = (warning) => warnings.push(renderError(warning))
    try {
      await load({ nowMs: NOW_MS, onWarning, onSuggestion: onWarning })
    } catch (error) {
      if (error instanceof RulesError) return error.message
      throw error
    }
    return warnings.join('\n')
  }
}

const rules = (text: string) => messagesOf((listener) => parseRules(text, 'rules.yaml', listener))
/** Rules with one rule `a`, whose fields start at line 4, column 5. */
const rule = (fields: string, rest = '') =>
  rules(`version: 1\nrules:\n  - name: a\n    ${fields}\n${rest}`)
/** The configuration of envoyproxy/ratelimit. */
const envoyConfig = (text: string) =>
  messagesOf((listener) =>
    loadConfig(write('envoy.yaml', text), { mergesDomains: false }, listener),
  )
const limit = (fields: string) => rule(`limits: [${fields}]`)
const ONE = 'limits: [{ rate: 1/s }]'
const override = (...fields: string[]) =>
  rule(
    'limits: [{ rate: 9/s }]',
    `overrides: [${fields.map((field) => `{ ${field} }`).join(', ')}]\n`,
  )

function requests(text: string, exit: ExitCode = 'configuration'): Lines {
  return async () => {
    const good = write('rules.yaml', `version: 1\nrules: [{ name: a, ${ONE} }]\n`)
    const terminal = new RecordedTerminal()
    expect(await run(['rules', 'test', good, write('requests.yaml', text)], terminal)).toBe(exit)
    return terminal.errors.join('\n')
  }
}

function options(flags: OptionSources['flags'], variables: OptionSources['variables'] = {}): Lines {
  return async () => {
    try {
      const { warnings } = loadConfiguration({
        flags: { rules: 'rules.yaml', ...flags },
        variables,
      })
      return warnings.map(renderError).join('\n')
    } catch (error) {
      if (error instanceof OptionsError) return error.message
      throw error
    }
  }
}
const config =
  (text: string): Lines =>
  () =>
    options({ config: write('weir.yaml', text) })()

const AT = 'rules.yaml'

/** An example for each code, with its place and fix. */
const ERRORS: readonly [code: DiagnosticCode, lines: Lines, place: string, fix: string][] = [
  [
    'file_unreadable',
    messagesOf(() => loadRules('/nowhere.yaml')),
    '/nowhere.yaml',
    ': check the path',
  ],
  [
    'file_unreadable',
    messagesOf(() => loadRules(folder)),
    folder,
    ': it is a folder, so give a file in it',
  ],
  [
    'file_unreadable',
    messagesOf(() => loadRules(write('latin1.yaml', Buffer.from('# é\na: Zoë', 'latin1')))),
    `${join(folder, 'latin1.yaml')}:1:3`,
    'has bytes that are not UTF-8: save the file as UTF-8',
  ],
  ['file_unreadable', options({ config: '/nowhere.yaml' }), '/nowhere.yaml', ': check the path'],
  ['file_too_large', rules('#'.repeat(YAML_BYTES_MAX + 1)), `${AT}:1:1`, ': shorten it'],
  ['yaml_syntax', rules('version: 1\nrules:\n\t- name: a\n'), `${AT}:3:1`, ': use spaces'],
  ['yaml_syntax', rules('version: 1\nrules: [\n'), `${AT}:3:1`, 'end with a ]: align it'],
  ['yaml_syntax', rules('version: `1\n'), `${AT}:1:10`, ': put the value in quotes'],
  ['yaml_syntax', rules('version: "\\q"\n'), `${AT}:1:11`, ': write the backslash twice'],
  ['yaml_syntax', rules('version: 1\nrules: ]\n'), `${AT}:2:8`, ': remove it, or put the value'],
  ['yaml_unsupported', rules('version: 1\nrules: &r [*r]\n'), `${AT}:2:12`, ': write it out'],
  ['yaml_unsupported', rules('version: !!int 1\n'), `${AT}:1:16`, ': remove it'],
  ['yaml_unsupported', rules('---\na: 1\n---\nb: 1\n'), `${AT}:3:1`, ': keep one document'],
  ['nested_too_deep', rules('['.repeat(99)), `${AT}:1:33`, ': remove some levels'],
  [
    'rules_not_found',
    async () => {
      const terminal = new RecordedTerminal()
      await run(['rules', 'check', write('values.yaml', 'replicas: 3\n')], terminal)
      return terminal.errors.join('\n')
    },
    join(folder, 'values.yaml'),
    ': to check Helm values, run "helm template',
  ],

  ['unknown_property', rule(`limt: 1\n    ${ONE}`), `${AT}:4:5`, '(did you mean "limits"?)'],
  ['unknown_property', config('fanuot: 3\n'), `${join(folder, 'weir.yaml')}:1:1`, '"fanout"?)'],
  ['missing_property', limit('{ burst: 5 }'), `${AT}:4:14`, ', such as {"rate":"100/s"}'],
  [
    'missing_property',
    requests('requests: [{ path: / }]\n'),
    `${join(folder, 'requests.yaml')}:1:12`,
    ', such as {"expect":"allow"}',
  ],
  [
    'missing_property',
    messagesOf(() => parseRulesValue([{ name: 'a', limits: [{ rate: { count: 5 } }] }])),
    'rules[0].limits[0].rate',
    '"periodMs": add it',
  ],
  ['duplicate_property', rules('version: 1\nversion: 1\n'), `${AT}:1:1`, ': keep one'],
  ['property_alone', rule(`${ONE}\n    tier_default: a`), `${AT}:5:5`, ': add a tier such as'],
  [
    'property_alone',
    requests('requests: [{ key: k, expect: deny }]\n'),
    `${join(folder, 'requests.yaml')}:1:12`,
    ': give both or neither',
  ],
  ['wrong_type', limit('{ rate: 5/s, burst: "5" }'), `${AT}:4:34`, 'must be a whole number from 0'],
  ['wrong_type', rule(`${ONE}\n    mode: 5`), `${AT}:5:11`, 'must be one of enforce, shadow'],
  ['wrong_type', config('[]\n'), `${join(folder, 'weir.yaml')}:1:1`, ', such as {"rules"'],
  ['unknown_word', rule(`${ONE}\n    mode: shadwo`), `${AT}:5:11`, '(did you mean "shadow"?)'],
  ['unknown_word', options({}, { WEIR_LOG_LEVEL: 'dbug' }), 'WEIR_LOG_LEVEL:', '"debug"?)'],
  [
    'unknown_word',
    rule(`${ONE}\n    key: "{ip}"\n    on_missing_key: denny`),
    `${AT}:6:21`,
    '(did you mean "deny"?)',
  ],
  ['malformed_value', rule(`${ONE}\n    block: 5x`), `${AT}:5:12`, 'a duration such as 30s'],
  ['malformed_value', options({ name: 'my node' }), '--name:', 'must be letters, digits'],
  [
    'out_of_range',
    limit('{ rate: 5/s, burst: -1 }'),
    `${AT}:4:34`,
    'must be a whole number from 0',
  ],
  ['out_of_range', options({ fanout: '99' }), '--fanout:', 'must be a whole number from 1 to 12'],
  ['empty_value', rule('limits: []'), `${AT}:4:13`, 'must be a list of 1 to 8 limits'],
  ['empty_value', options({ dataDir: '' }), '--data-dir:', ': give a path'],
  ['too_long', limit('{ rate: 1/s }, '.repeat(9)), `${AT}:4:13`, 'must be a list of 1 to 8'],
  ['duration_too_long', rule(`${ONE}\n    block: 9999d`), `${AT}:5:12`, 'than 366d: shorten it'],
  [
    'duration_too_long',
    requests('requests: [{ at: 9999d, expect: deny }]\n'),
    `${join(folder, 'requests.yaml')}:1:18`,
    ': shorten it',
  ],
  [
    'time_malformed',
    override('rule: a, key: x, limits: unlimited, expires: tomorrow'),
    `${AT}:5:60`,
    ': write it like 2026-12-31T00:00:00Z',
  ],
  [
    'time_malformed',
    requests('start: now\nrequests: [{ expect: deny }]\n'),
    `${join(folder, 'requests.yaml')}:1:8`,
    ': write it like',
  ],
  ['version_unknown', rules('version: 2\nrules: []\n'), `${AT}:1:10`, 'must be 1, not 2'],

  [
    'rule_repeated',
    rules(`version: 1\nrules: [{ name: a, ${ONE} }, { name: a, ${ONE} }]\n`),
    `${AT}:2:55`,
    ': rename one, or put both limits into one rule',
  ],
  [
    'descriptor_repeated',
    envoyConfig('domain: a\ndescriptors:\n  - key: k\n  - key: k\n'),
    `${join(folder, 'envoy.yaml')}:4:5`,
    'is already descriptors[0]: keep one',
  ],
  ['rule_unknown', override('rule: b, key: x, limits: unlimited'), `${AT}:5:21`, 'mean "a"?)'],
  [
    'rule_name_too_long',
    rules(
      `version: 1\nrules: [{ name: ${'a'.repeat(60)}, tier: "{ip}", tier_default: free }]\ntiers: { free: { ${ONE} } }\n`,
    ),
    `${AT}:2:17`,
    ': shorten it',
  ],
  [
    'limits_and_tier',
    rule(`${ONE}\n    tier: "{ip}"\n    tier_default: x`, 'tiers: { x: { limits: unlimited } }\n'),
    `${AT}:5:5`,
    ': remove one of them',
  ],
  [
    'tier_unknown',
    rule('tier: "{ip}"\n    tier_default: x'),
    `${AT}:5:19`,
    '("tiers" is missing: add it)',
  ],
  [
    'override_repeated',
    override('rule: a, key: x, limits: unlimited', 'rule: a, key: x, limits: unlimited'),
    `${AT}:5:69`,
    'is already overrides[0]: keep one',
  ],
  [
    'too_many_tables',
    rules(
      `version: 1\nrules: [${Array.from({ length: 129 }, (_, i) => `{ name: r${i}, tier: a, tier_default: b }`)}]\ntiers: { a: { ${ONE} }, b: { ${ONE} } }\n`,
    ),
    `${AT}:2:1`,
    ': remove some',
  ],
  [
    'per_region_misplaced',
    rules(
      `version: 1\ntiers: { a: { limits: [{ rate: 1/s, per: region }] } }\nrules: [{ name: r, tier: a, tier_default: a }]\n`,
    ),
    `${AT}:2:37`,
    ': move the limit to a rule',
  ],
  ['cost_above_burst', rule(`${ONE}\n    cost: 2`), `${AT}:5:11`, ': lower the cost, or raise'],
  [
    'needs_an_owner',
    rule(`${ONE}\n    overshoot: 1\n    regions: lease`),
    `${AT}:6:5`,
    ': remove one of the two',
  ],
  ['template_malformed', rule(`${ONE}\n    key: "{ip"`), `${AT}:5:10`, ': write "}" after'],
  ['key_without_variable', rule(`${ONE}\n    key: ip`), `${AT}:5:10`, ': write "{ip}"'],

  ['limits_for_envoy', rules('domain: shop\n'), `${AT}:1:1`, ': use --rls-config'],

  ['rate_malformed', limit('{ rate: 5/sec }'), `${AT}:4:22`, 'write 5/s'],
  ['rate_too_large', limit('{ rate: 99999999999999999/s }'), `${AT}:4:22`, ': lower it'],
  ['rate_too_large', limit('{ rate: 1/999999999d }'), `${AT}:4:22`, ': shorten it'],
  ['burst_too_large', limit('{ rate: 1/d, burst: 99999 }'), `${AT}:4:34`, ': set a smaller burst'],
  ['burst_too_large', limit('{ rate: 5000000000/d }'), `${AT}:4:22`, ': set a smaller burst'],
  ['window_too_large', limit('{ rate: 5000000000/day }'), `${AT}:4:22`, ': lower it'],
  [
    'algorithm_mismatch',
    limit('{ rate: 5/month, burst: 5 }'),
    `${AT}:4:31`,
    ': remove the burst, or write a short unit, such as 100/m',
  ],
  ['algorithm_mismatch', limit('{ rate: 5/d, algorithm: calendar-window }'), `${AT}:4:22`, '5/day'],
  ['time_zone_unknown', limit('{ rate: 5/day, timezone: x }'), `${AT}:4:39`, 'Europe/Berlin)'],

  ['address_malformed', options({ listen: 'localhost' }), '--listen:', ': write host:port'],
  ['address_malformed', options({ seeds: 'b' }), '--seeds:', '; expected host:port'],
  [
    'address_malformed',
    options({ trustedProxies: 'b' }),
    '--trusted-proxies:',
    ': write an address',
  ],
  ['rules_missing', options({ rules: 'none' }), '--rules:', ': pass --rules <file> or set'],
  ['secret_missing', options({ peerListen: '[::]:4001' }), '--peer-listen:', 'weir keygen --out'],
  ['admin_token_missing', options({ admin: '[::]:9090' }), '--admin:', 'openssl rand -hex 32'],
  ['data_token_missing', options({ listen: ':8080' }), '--listen:', 'pass --open-access'],
  [
    'access_conflict',
    options({ openAccess: 'true', dataTokenFile: 'data.token' }),
    '--open-access:',
    ': remove one',
  ],
  ['tls_incomplete', options({ tlsCert: 'a.pem' }), '--tls-cert:', ': set both or neither'],
  [
    'tls_incomplete',
    options({ tlsClientCa: 'a.pem' }),
    '--tls-client-ca:',
    ': also set --tls-cert',
  ],
  [
    'seeds_without_peers',
    options({ peerListen: 'none', seeds: 'a:1' }),
    '--seeds:',
    ': remove one of the two options',
  ],
  [
    'workers_without_peers',
    options({ peerListen: 'none', workers: '2' }),
    '--workers:',
    ': set an address, or remove --workers',
  ],
  [
    'workers_without_room',
    options({ peerListen: '127.0.0.1:65535', workers: '2' }),
    '--peer-listen:',
    ': use port 65534 or lower',
  ],

  [
    'unquoted_text',
    rule('tier: "{ip}"\n    tier_default: "1.1"', 'tiers: { 1.10: { limits: unlimited } }\n'),
    `${AT}:6:10`,
    ': quote the name that you mean',
  ],
  [
    'path_not_normal',
    rule(`${ONE}\n    key: "{ip}"\n    match: { path: /login?user=* }`),
    `${AT}:6:20`,
    ': write "/login"',
  ],
  [
    'never_matches',
    rule(`${ONE}\n    key: "{ip}"\n    match: { path: /users/:id }`),
    `${AT}:6:20`,
    ': write "/users/*"',
  ],
  [
    'descriptor_shadowed',
    envoyConfig('domain: a\ndescriptors: [{ key: k, value: a* }, { key: k, value: ab* }]'),
    `${join(folder, 'envoy.yaml')}:2:55`,
    ': move it up',
  ],
  ['odd_character', override('rule: a, key: “x”, limits: unlimited'), `${AT}:5:29`, ': write "x"'],
  [
    'limit_redundant',
    limit('{ rate: 100/m, burst: 20 }, { rate: 7200/h, burst: 30 }'),
    `${AT}:4:42`,
    ': remove it, or lower its rate or burst',
  ],
  [
    'regions_not_leased',
    rule(`${ONE}\n    regions: lease`),
    `${AT}:5:14`,
    ': choose a token bucket or an aligned window',
  ],
  [
    'leases_not_granted',
    rule('leases: true\n    limits: [{ rate: 9/s, algorithm: leaky-bucket }]'),
    `${AT}:4:13`,
    ', or remove leases',
  ],
  [
    'overshoot_unused',
    rule('overshoot: 5%\n    limits: [{ rate: 9/s }]'),
    `${AT}:4:16`,
    ': raise it, or remove the overshoot',
  ],
  [
    'overshoot_above_burst',
    rule('overshoot: 10\n    limits: [{ rate: 9/s }]'),
    `${AT}:4:16`,
    ': write 25%, or raise the burst',
  ],
  [
    'partition_policy_unused',
    limit('{ rate: 5/s, per: region }]\n    on_partition: closed #'),
    `${AT}:5:19`,
    ': remove it',
  ],
  [
    'delay_not_sent',
    rule(
      'match: { domain: edge }\n    key: "{rule}"\n    limits: [{ rate: 9/s, algorithm: leaky-bucket }]',
    ),
    `${AT}:4:12`,
    ': choose that algorithm',
  ],
  [
    'limits_beside_tiers',
    rule(
      'limits_from_request: true\n    tier: free\n    tier_default: free\n    tiers_count: apart',
      'tiers: { free: { limits: unlimited } }\n',
    ),
    `${AT}:4:26`,
    ' and remove the tier',
  ],
  [
    'billing_day_misread',
    rule(`limits: [{ rate: 5/month }]\n    billing_day: '202601170930'`),
    `${AT}:5:18`,
    ': write 2026-01-17T09:30',
  ],
  [
    'billing_day_unused',
    rule(`${ONE}\n    billing_day: 2026-01-31`),
    `${AT}:5:5`,
    ': write a rate such as 1000/month',
  ],
  [
    'tier_unused',
    rule(
      'tier: gold\n    tier_default: gold',
      'tiers: { free: { limits: unlimited }, gold: { limits: unlimited } }\n',
    ),
    `${AT}:6:10`,
    ': remove it, or choose it',
  ],
  [
    'override_expired',
    override('rule: a, key: x, limits: unlimited, expires: 2025-12-31T00:00:00Z'),
    `${AT}:5:60`,
    ': remove it, or set a later time',
  ],
  [
    'override_shadowed',
    override(
      'rule: a, key: "*acme*", limits: unlimited',
      'rule: a, key: "acme*", limits: unlimited',
    ),
    `${AT}:5:76`,
    ': move this override above it',
  ],
  [
    'file_skipped',
    messagesOf((listener) => {
      for (const name of ['a.yaml', 'b.yaml.txt']) write(`limits/${name}`, 'domain: a')
      return loadConfig(join(folder, 'limits'), { mergesDomains: false }, listener)
    }),
    join(folder, 'limits/b.yaml.txt'),
    ': rename it to "b.yaml"',
  ],
  ['variable_unknown', options({}, { WEIR_KEY_MAX: '9' }), 'WEIR_KEY_MAX:', 'WEIR_KEYS_MAX?)'],
  [
    'variable_ignored',
    async () =>
      findWithoutEffect({ LOG_FORMAT: 'text', USE_STATSD: 'false' }).map(renderError).join('\n'),
    'LOG_FORMAT:',
    ': the log is always JSON',
  ],
  ['variable_empty', options({}, { WEIR_ZONE: '' }), 'WEIR_ZONE:', 'give it a value, or none'],
  [
    'time_reversed',
    requests('requests: [{ at: 9s, expect: allow }, { at: 0s, expect: allow }]\n', 'ok'),
    `${join(folder, 'requests.yaml')}:1:45`,
    ': begin another scenario',
  ],
  [
    'refund_keeps_tokens',
    rule('limits: [{ rate: 3/d }, { algorithm: concurrency, count: 1, expires: 1m }]'),
    `${AT}:3:11`,
    ': to return both, put the limits into two rules',
  ],
  [
    'overshoot_needs_rate',
    rule('overshoot: 25%\n    limits: [{ rate: 100/h }]'),
    `${AT}:4:16`,
    ', or write headers: none',
  ],
]

describe('an error in files and options has a place, a fix and a code', () => {
  it.each(ERRORS)('%s', async (code, lines, place, fix) => {
    const line = (await lines()).split('\n').find((text) => text.endsWith(` [${code}]`))
    const severity = DIAGNOSTICS[code] === 'error' ? ' ' : ` ${DIAGNOSTICS[code]}: `
    expect(line?.slice(0, place.length + severity.length)).toBe(place + severity)
    expect(line).toContain(fix)
  })

  it('and every code has an example', () => {
    expect(new Set(ERRORS.map(([code]) => code))).toEqual(new Set(Object.keys(DIAGNOSTICS)))
  })

  it('and the code is also available to programs', () => {
    const load = () => parseRulesValue([{ name: 'a', limits: [{ rate: '5/sec' }] }])
    expect(load).toThrow(
      expect.objectContaining({ problems: [expect.objectContaining({ code: 'rate_malformed' })] }),
    )
  })
})
