import { beforeEach, expect, test } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../../../support/in-process/test-node.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

// The jobs of support on the command line, against a real node.

const RULES = {
  tiers: {
    free: { limits: [{ rate: '10/m' }, { rate: '1000/month' }] },
    pro: { limits: [{ rate: '100/m' }, { rate: '50000/month' }] },
    prepaid: { limits: [{ rate: '10/m' }, { rate: '0/month' }] },
  },
  rules: [
    {
      name: 'api',
      limits: [
        { rate: '6/h', burst: 3 },
        { rate: '500/month', timezone: 'Europe/Berlin' },
      ],
    },
    { name: 'plans', tier: '{descriptor.plan}', tier_default: 'free' },
    { name: 'fixed', tier: 'pro', tier_default: 'free' },
    { name: 'brought', limits: [{ rate: '10/month' }], limits_from_request: true },
    { name: 'one', limits: [{ rate: '5/m', algorithm: 'sliding-window' }] },
    { name: 'quota', limits: [{ rate: '500/month' }] },
    { name: 'closed', limits: [{ rate: '0/s' }] },
  ],
  overrides: [{ rule: 'quota', key: 'file-*', limits: [{ rate: '900/month' }] }],
}

const nodes = nodesToClose()
let node: TestNode
let admin: string

beforeEach(async () => {
  node = await nodes.create({ name: 'solo', rules: RULES })
  admin = await node.listenAdmin('127.0.0.1:0')
})

/** `words`: separated by single spaces. */
async function weir(words: string, ...more: string[]) {
  const terminal = new RecordedTerminal()
  const address = words.startsWith('explain') ? '--url' : '--admin'
  const url = address === '--url' ? await node.listen('127.0.0.1:0') : admin
  const exit = await run([...words.split(' '), ...more, address, url], terminal)
  return { exit, printed: terminal.printed.join('\n'), errors: terminal.errors.join('\n') }
}

async function stored(words: string): Promise<unknown> {
  const { printed, errors } = await weir(`limits set ${words} --output json`)
  return printed === '' ? errors : JSON.parse(printed).limits
}

const QUOTA = { rate: '500/month', timezone: 'Europe/Berlin' }

test.each([
  [
    '--rule api --key a --limits 900/month',
    [
      { rate: '6/h', burst: 3 },
      { ...QUOTA, rate: '900/month' },
    ],
  ],
  ['--rule api --key a --limits 60/h --burst 9', [{ rate: '60/h', burst: 9 }, QUOTA]],
  ['--rule api --key a-* --limits 60/60m', [{ rate: '60/60m' }, QUOTA]],
  ['--rule api --limits 60/h', [{ rate: '60/h' }, QUOTA]],
  ['--tier Pro --limits 200/m', [{ rate: '200/m' }, { rate: '50000/month' }]],
  ['--rule plans --key a --tier pro --limits 200/m', [{ rate: '200/m' }, { rate: '50000/month' }]],
  ['--rule fixed --key a --limits 200/m', [{ rate: '200/m' }, { rate: '50000/month' }]],
  ['--rule fixed --limits 200/m', [{ rate: '200/m' }, { rate: '50000/month' }]],
  ['--rule one --key a --limits 9/m', [{ rate: '9/m', algorithm: 'sliding-window' }]],
  ['--rule one --key a --limits 9/h', [{ rate: '9/h' }]],
  ['--rule quota --key a --limits 9/week', [{ rate: '9/week' }]],
  ['--rule quota --key a --limits 9/m', [{ rate: '500/month' }, { rate: '9/m' }]],
  ['--rule closed --key a --limits 9/month', [{ rate: '9/month' }]],
  ['--tier prepaid --limits 20/m', [{ rate: '20/m' }, { rate: '0/month' }]],
  ['--rule api --key a --limits [{"rate":"60/h"}]', [{ rate: '60/h' }]],
  ['--rule api --key a --limits 0/s', [{ rate: '0/s' }]],
])('limits set %s', async (words, limits) => {
  expect(await stored(words)).toEqual(limits)
})

test('a rate that fits none of several limits is refused, with a list that adds it', async () => {
  const { exit, errors } = await weir('limits set --rule api --key a --limits 5/s')
  expect(exit).toBe('usage')
  const [, list] = /such as --limits '(.+)'/.exec(errors) ?? []
  expect(await stored(`--rule api --key a --limits ${list}`)).toEqual([
    { rate: '6/h', burst: 3 },
    { rate: '5/s' },
    QUOTA,
  ])
})

test('a key keeps the quota of the tier of its checks, and no tier is guessed', async () => {
  const raise = '--rule plans --key a --limits 300/m'
  expect(await stored(raise)).toContain('the tier of this key is not known')
  await node.check({ rule: 'plans', key: 'a', descriptor: () => 'pro' })
  expect(await stored(raise)).toEqual([{ rate: '300/m' }, { rate: '50000/month' }])
})

test.each(['limits set', 'rollout start'])(
  'a rate in %s for a whole rule does not end the quotas of its tiers',
  async (command) => {
    const { exit, errors } = await weir(`${command} --rule plans --limits 300/m`)
    expect(exit).toBe('usage')
    expect(errors).toContain('use --tier in place of --rule, with one of free, pro, prepaid')
    expect(await stored('--rule plans --limits [{"rate":"300/m"}]')).toEqual([{ rate: '300/m' }])
  },
)

test('a grant does not become a part of the new limits', async () => {
  await weir('limits grant --rule api --key a --amount 7 --id ticket')
  expect(await stored('--rule api --key a --limits 60/h')).toEqual([{ rate: '60/h' }, QUOTA])
})

test.each(['a', 'b-*'])(
  'a change of %s during a block keeps the limits that it covers',
  async (key) => {
    await weir(`limits set --rule api --key ${key} --limits 900/month`)
    await weir(`limits block --rule api --key ${key} --until 1h`)
    await weir(`limits set --rule api --key ${key} --limits 60/h`)
    const { printed } = await weir(`limits rm --rule api --key ${key}`)
    expect(printed).toContain('-> 60/h burst 60 and 900/month Europe/Berlin')
  },
)

test.each(['b-*', '192.0.2.0/24'])(
  '%s keeps its own quota below a temporary change',
  async (key) => {
    const set = (words: string) => stored(`--rule api --key ${key} --limits ${words}`)
    await set('900/month')
    await set('60/h --until 2h')
    expect(await set('90/h')).toEqual([{ rate: '90/h' }, { ...QUOTA, rate: '900/month' }])
    await set('500/month --until 2h')
    expect(await set('60/h')).toMatch(/would prolong that.*"900\/month"/)
  },
)

test.each([
  ['b-*', 'b-1'],
  ['file-*', 'file-1'],
  ['file-*', 'file-*'],
])('while %s is blocked or raised, %s keeps the quota below', async (pattern, key) => {
  await stored('--rule quota --key b-* --limits 900/month')
  const change = `--rule quota --key ${key} --limits 9/m`
  await stored(`--rule quota --key ${pattern} --limits 2000/month --until 1h`)
  expect(await stored(change)).toMatch(/would prolong that.*"900\/month"/)
  await weir(`limits rm --rule quota --key ${pattern}`)
  await weir(`limits block --rule quota --key ${pattern}`)
  await stored(change)
  if (key === pattern) await weir(`limits rm --rule quota --key ${pattern}`)
  const present = await fetch(`${admin}/api/v1/present-limits?rule=quota&key=${key}`)
  expect(await present.json()).toEqual({ limits: [{ rate: '900/month' }, { rate: '9/m' }] })
})

test('a change of the rate does not prolong a raise of the quota', async () => {
  const raised = { ...QUOTA, rate: '900/month' }
  await stored('--rule api --key a --limits 900/month --until 2h')
  for (const end of ['', ' --until 3h'])
    expect(await stored(`--rule api --key a --limits 60/h${end}`)).toContain('900/month')
  const { errors } = await weir('limits set --rule api --key a --limits 60/h')
  const [, until] = /--until (\S+),/.exec(errors) ?? []
  const words = `--rule api --key a --limits 60/h --until ${until}`
  expect(await stored(words)).toEqual([{ rate: '60/h' }, raised])
})

test.each([
  ['plans --tier free', '50000/month', '20/m'],
  ['api', 'unlimited', '60/h'],
  ['api', '[{"rate":"9/h"}]', '60/h'],
])('a change under %s does not prolong %s', async (rule, temporary, rate) => {
  await stored(`--rule ${rule} --key a --limits ${temporary} --until 2h`)
  const answer = await stored(`--rule ${rule} --key a --limits ${rate}`)
  expect(answer).toMatch(/would prolong that.*"(1000|500)\/month"/)
})

test('a refusal suggests no quota of a guessed tier', async () => {
  await stored('--rule plans --key a --tier pro --limits 90000/month --until 2h')
  const raise = '--rule plans --key a --limits 300/m'
  expect(await stored(raise)).toMatch(/or name its tier with --tier$/)
  expect(await stored(`${raise} --tier pro`)).toContain('{"rate":"50000/month"}')
})

test.each(['--until 2h', '--billing-day 2026-01-15'])('%s asks for a key', async (flag) => {
  expect(await stored(`--rule api --limits 60/h ${flag}`)).toContain('such as --key acme')
})

test('limits that the checks bring are kept, or asked for', async () => {
  const limits = [{ rate: '100/m' }, { rate: '900/month' }]
  for (const key of ['a', 'b']) await node.check({ rule: 'brought', key, limits })
  expect(await stored('--rule brought --key a --limits 300/m')).toMatchObject([
    { rate: '300/m' },
    { rate: '900/month' },
  ])
  await weir('limits grant --rule brought --key b --amount 7 --id ticket')
  expect(await stored('--rule brought --key b --limits 300/m')).toContain('not known now')
})

test('a refusal does not suggest the quota of the rule if checks bring their own', async () => {
  await node.check({ rule: 'brought', key: 'a', limits: [{ rate: '9/m' }, { rate: '900/month' }] })
  await stored('--rule brought --key a --limits 200/m --until 2h')
  const answer = await stored('--rule brought --key a --limits 300/m')
  expect(answer).toMatch(/would prolong that.*or list all limits that shall apply$/)
})

test.each([
  ['api', '60/h', '90/h', QUOTA],
  ['plans --tier pro', '200/m', '300/m', { rate: '50000/month' }],
])('a raise under %s is raised again for a longer time', async (rule, first, second, quota) => {
  await stored(`--rule ${rule} --key a --limits ${first} --until 1h`)
  const limits = await stored(`--rule ${rule} --key a --limits ${second} --until 2h`)
  expect(limits).toEqual([{ rate: second }, quota])
})

test('a higher rate does not block a key whose plan has a quota of 0', async () => {
  const answer = await stored('--rule plans --key a --tier prepaid --limits 100/m')
  expect(answer).toContain('0/month would block this key')
})

test('a raise for some time is back after a block', async () => {
  await weir('limits set --rule one --key a --limits 9/m --until 1h')
  await weir('limits block --rule one --key a')
  await weir('limits rm --rule one --key a')
  expect(await node.check({ rule: 'one', key: 'a' })).toMatchObject({ limit: 9 })
})

test('a rollout keeps the other limits', async () => {
  const { printed } = await weir('rollout start --rule api --limits 60/h')
  expect(printed).toContain('-> 60/h burst 60 and 500/month Europe/Berlin')
})

test('one undo takes back a command that was given twice', async () => {
  for (const rate of ['7/m', '8/m', '8/m']) await stored(`--rule one --key a --limits ${rate}`)
  await weir('limits undo --rule one --key a')
  expect(await node.check({ rule: 'one', key: 'a' })).toMatchObject({ limit: 7 })
})

test('a space at the end of a key is shown', async () => {
  const { errors } = await weir('limits block --rule one --key', 'a ')
  expect(errors).toContain('--key "a " begins or ends with a space, so it is another key than "a"')
})

test('explain names the limit that refuses, and the wait', async () => {
  await node.check({ rule: 'api', key: 'a', cost: 3 })
  const { printed } = await weir('explain --rule api --key a')
  expect(printed).toMatch(/6\/h is used up: the next check fits in (5\d\d\.\d|600\.0) s/)
})
