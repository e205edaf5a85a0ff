import { expect, test } from 'vitest'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { outputOf } from '../command-output.ts'
import { commandsIn, predictionsIn } from './suggested-commands.ts'

const { write } = temporaryFolder()

function requests(count: number, client = '192.0.2.1', target = '/', time = '00:00'): string {
  return `${client} - - [21/Nov/2026:12:${time} +0000] "GET ${target} HTTP/1.1" 200 12\n`.repeat(
    count,
  )
}

function suggest(rule: object, log: string, others: object = {}, ...options: string[]) {
  const file = { version: 1, rules: [{ name: 'api', key: '{ip}', ...rule }], ...others }
  const files = ['--rules', write('rules.json', JSON.stringify(file)), '--log', write('a.log', log)]
  return outputOf('suggest', '--rule', 'api', ...files, ...options)
}

test('a request counts with the cost of its rule', async () => {
  const lines = await suggest({ cost: 10, limits: [{ rate: '50/m' }] }, requests(20))
  expect(lines).toContain('200/m would have refused 0 of about 1 key.')
})

test.each([
  [
    [{ rate: '5/m', algorithm: 'sliding-window' }],
    '[{"rate":"20/m","algorithm":"sliding-window"}]',
  ],
  [[{ rate: '5/60s', burst: 30 }], '[{"rate":"20/m","burst":30}]'],
  [
    [{ rate: '5/minute', timezone: 'Asia/Tokyo' }],
    '[{"rate":"20/minute","timezone":"Asia/Tokyo"}]',
  ],
  [
    [{ algorithm: 'concurrency', count: 50, expires: '1m' }],
    '[{"rate":"20/m"},{"algorithm":"concurrency","count":50,"expires":"1m"}]',
  ],
])('only the count changes in %j', async (limits, expected) => {
  expect(commandsIn(await suggest({ limits }, requests(20)))).toEqual([
    `rollout start --rule api --limits '${expected}'`,
  ])
})

test('a sliding window gets room for requests on both sides of a full minute', async () => {
  const log = requests(20, '192.0.2.1', '/', '00:59') + requests(17, '192.0.2.1', '/', '01:00')
  const lines = await suggest({ limits: [{ rate: '5/m', algorithm: 'sliding-window' }] }, log)
  expect(lines).toContain('37/m would have refused 0 of about 1 key.')
})

test('each tier gets a command, which also suits the other rules of the tier', async () => {
  const tiered = { key: '{ip}', tier: '{query.plan}', tier_default: 'free' }
  const limited = { limits: [{ rate: '5/m' }] }
  const others = {
    tiers: { free: limited, gold: limited, idle: limited, staff: { limits: 'unlimited' } },
    rules: [
      { ...tiered, name: 'api', match: { path: '/' } },
      { ...tiered, name: 'search', match: { path: '/search' } },
    ],
  }
  const log = [
    requests(3),
    requests(8, '192.0.2.1', '/search'),
    requests(40, '192.0.2.2', '/?plan=gold'),
    requests(90, '192.0.2.3', '/?plan=staff'),
  ].join('')
  const lines = await suggest({}, log, others)
  expect(commandsIn(lines)).toEqual([
    'rollout start --tier free --limits 8/m',
    'rollout start --tier gold --limits 40/m',
  ])
  expect(predictionsIn(lines)).toEqual([0, 0])
  const [, json = ''] = await suggest({}, log, others, '--json')
  expect(JSON.parse(json).tiers).toMatchObject([
    { tier: 'free', limit: '8/m', keys: 2 },
    { tier: 'gold', limit: '40/m', keys: 1 },
  ])
})

test('a key with an override does not raise the limit of the others', async () => {
  const overrides = [{ rule: 'api', key: '192.0.2.9', limits: 'unlimited' }]
  const log = requests(7) + requests(90, '192.0.2.9')
  const lines = await suggest({ limits: [{ rate: '5/m' }] }, log, { overrides })
  expect(lines).toContain('7/m would have refused 0 of about 1 key.')
  expect(lines.at(-1)).toContain('Left out: 90 requests have an override')
})

test('lines and requests that are left out are reported, as by a replay', async () => {
  const rule = { key: '{query.user}', limits: [{ rate: '5/m' }] }
  const lines = await suggest(
    rule,
    `${requests(2, '192.0.2.1', '/?user=a')}nonsense\n${requests(3)}`,
  )
  expect(lines.slice(-3)).toEqual([
    '1 line was not understood and left out:',
    expect.stringContaining('a.log:3 "nonsense"'),
    'Left out: 3 requests have no value for the key of api. Let the server log it',
  ])
})
