import { describe, expect, test } from 'vitest'
import { unnamedChanges } from './changelog-names.ts'
import { type Change, changesOf } from './facts.ts'

/** Lines in the form of each list. `surface.slow.test.ts` has the cases of the library, which need the compiler. */
const LISTS: Readonly<Record<string, string>> = {
  cli: `weir top usage weir top [options]
weir top option --by <what> :: order (choices: "used", "refused", default: "used")
weir top option -j, --json :: for programs
weir check usage weir check [options] <key>
weir check option --json :: for programs`,
  codes: '`unknown_rule` (400)\n`never_matches` (warning)',
  go: `module weir; go 1.22; no dependencies
func Tokens(count int) *int
type Check struct {
  Code   string
  Cost *int
}
func (c *Client) Close()
type Client struct {
}`,
  http: `#Problem.detail!: string
GET,HEAD /api/v1/top
  query.rule: string
POST /v1/check
  body.rule!: string maxLength=64
  -> 200 headers RateLimit
  -> 200.used!: integer
  -> 200.by!: string enum=["owner", "local"]
  -> 200.steps[].by!: string enum=["owner", "local"]
  -> 200.steps[].split.weights!: string
  -> 200.steps[].split.policy!: string`,
  'log-events': 'breaker_open info peer\nclock_ahead warn byMs',
  metrics: 'checks_total counter\n  {result} allowed denied\npeers gauge\n  {state} dead',
  options: 'admin --admin WEIR_ADMIN = 127.0.0.1:9090',
  python: `package weir-client; Python >=3.10
class weir.Answer
  permit: bool
  steps: 'list[Answer]'
class weir.Client(url: str, *, deadline_ms: float=500)
  async check(rule: str, key: str, *, cost: int=1) -> Answer
  refund(rule: str, cost: int) -> Answer
options of the storage: rule, ca_file`,
  rules: `rules.defaults: object
rules.defaults.mode: string
rules.defaults.split_by: string enum=["nodes", "demand"]
rules.rules[].mode: string
rules.rules[].split_by: string enum=["nodes", "demand"]
rules.rules[].adapt: object
rules.rules[].adapt.down_to!: string`,
}

function changesAfter(list: string, before: string | RegExp, after: string): Change[] {
  const released = LISTS[list] ?? ''
  const current = released.replace(before, after)
  expect(current).not.toBe(released)
  return changesOf(list, released.split('\n'), current.split('\n').filter(Boolean))
}

test.each<[string, string | RegExp, string, ...string[]]>([
  ['cli', /weir top.*/g, '', 'weir top'],
  ['cli', /weir top option -j.*/, '', 'weir top --json'],
  ['cli', ', "refused"', '', '--by refused'],
  ['cli', 'default: "used"', 'default: "refused"', 'weir top --by'],
  ['cli', ' <key>', '', 'weir check'],
  ['codes', /`unknown_rule.*/, '', 'unknown_rule'],
  ['codes', ' (warning)', '', 'never_matches'],
  ['go', '  Code   string\n', '', 'weir.Check.Code'],
  ['go', 'Cost *int', 'Cost int', 'weir.Check.Cost'],
  ['go', /type Check[^}]*\}/, '', 'weir.Check'],
  ['go', /func \(c.*/, '', 'weir.Client.Close'],
  [
    'go',
    /(func Tokens.*)(.*)/s,
    'package weir/other\n$&',
    'weir.Tokens',
    'weir.Check',
    'weir.Client',
  ],
  ['go', 'go 1.22', 'go 1.23', 'go.mod'],
  ['http', /GET,HEAD.*\n.*/, '', '/api/v1/top'],
  ['http', 'POST', 'PUT', 'POST /v1/check'],
  ['http', 'maxLength=64', 'maxLength=63', 'POST /v1/check body.rule'],
  ['http', ' headers RateLimit', '', 'POST /v1/check 200 RateLimit'],
  ['http', 'integer', 'integer|null', 'POST /v1/check 200.used'],
  ['http', 'detail!: string', 'detail!: string|null', 'Problem.detail'],
  ['http', /, "local"/g, '', 'by: local'],
  ['http', /.*weights.*/, '', 'split.weights'],
  ['log-events', /breaker.*/, '', 'breaker_open'],
  ['log-events', ' byMs', '', 'clock_ahead.byMs'],
  ['metrics', /peers.*/s, '', 'peers'],
  ['metrics', ' denied', '', 'result: denied'],
  ['options', '9090', '9091', 'admin'],
  ['python', '3.10', '3.15', 'pyproject.toml'],
  ['python', 'float=500', 'float=100', 'deadline_ms'],
  ['python', 'rule: str, key: str', 'key: str, rule: str', 'weir.Client.check'],
  ['python', '*, cost', '*, tier: str, cost', 'weir.Client.check'],
  ['python', 'async ', '', 'weir.Client.check', 'check.cost'],
  ['python', '  permit: bool\n', '', 'weir.Answer.permit'],
  ['rules', /.*split_by.*/g, '', 'split_by'],
  ['rules', /.*adapt.*/g, '', 'rules.adapt'],
  ['rules', /.*defaults.mode.*/, '', 'defaults.mode'],
])('in %s, changing %s to %j is a change of %s', (list, before, after, ...names) => {
  expect(changesAfter(list, before, after).map(({ name }) => name)).toEqual(names)
})

test.each([
  ['cli', 'for programs', 'as JSON'],
  ['go', '  Code   string\n', '  Code     string\n  Attempts int\n'],
  ['http', 'body.rule!: string', 'body.rule!: string|null'],
  ['http', ' maxLength=64', ''],
  ['python', '*, cost', '*, tier: str | None=None, cost'],
  ['python', 'cost: int) ->', 'cost: int, *, again: bool=False) ->'],
  ['python', "'list[Answer]'", 'list[Answer]'],
  ['python', 'ca_file', 'ca_file, prefix'],
])('in %s, changing %j to %j breaks nothing', (list, before, after) => {
  expect(changesAfter(list, before, after)).toEqual([])
})

describe('the removal of a property of rules', () => {
  const unnamedIn = (newest: string, removed = /.*split_by.*/g) => {
    const changelog = `# Changelog\n\n## 2.0.0\n\n### Steps\n\n${newest}\n\n## 1.0.0\n\n\`split_by\` is new.\n`
    return unnamedChanges(changesAfter('rules', removed, ''), changelog)
  }

  test('is accepted with all its values and places if the newest section names it', () => {
    expect(unnamedIn('- Delete `split_by`.')).toEqual([])
  })

  test('fails if only an earlier section names it, and the message says what to write', () => {
    expect(unnamedIn('Nothing.')).toEqual([
      'split_by is removed (lost: rules.defaults.split_by, and 9 more). Restore it, or write `split_by` and the upgrade step into the newest section of CHANGELOG.md',
    ])
  })

  test.each([
    'split_by',
    '`split`',
    '`split_by_zone`',
    '`split_by: nodes`',
    '`rules`',
    '`a`split_by`b`',
  ])('is not excused by %s', (text) => expect(unnamedIn(text)).toHaveLength(1))

  test('excuses no other removal, and neither does a word without its owner', () => {
    expect(unnamedIn('`split_by`, `mode`, `rules.mode`', /.*(split_by|mode).*/g)).toEqual([
      expect.stringMatching(/^defaults.mode is removed/),
    ])
  })
})
