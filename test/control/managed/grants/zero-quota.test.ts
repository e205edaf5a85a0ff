import { expect, onTestFinished, test } from 'vitest'
import { checkRules } from '../../../../src/cli/commands/rules/rules.ts'
import { GrantEditor } from '../../../../src/control/managed/grants/grant-editor.ts'
import type { GrantRequest } from '../../../../src/control/managed/grants/grant-period.ts'
import { listGrants } from '../../../../src/control/managed/grants/grant-view.ts'
import { limitsText } from '../../../../src/control/managed/views/limits-text.ts'
import { RecordedTerminal } from '../../../cli/recorded-terminal.ts'
import { DisklessCluster } from '../../../support/backups/diskless-cluster.ts'
import { startTestNode } from '../../../support/in-process/test-node.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

// Plans without included requests, on complete nodes in virtual time.

const { write } = temporaryFolder()

const ACME = { rule: 'api', key: 'acme' }
const SINCE = '2026-01-17T09:30:00Z'
const ZERO = [{ rate: '0/month' }]
const PAID = [{ rate: '5/month' }]

const plain = (limits: object, more: object = {}) => ({ rules: [{ name: 'api', limits, ...more }] })

function plans(free: object, more: object = {}) {
  return {
    tiers: { free: { limits: free }, pro: { limits: [{ rate: '9000/month' }] } },
    rules: [{ name: 'api', tier: '{descriptor.plan}', tier_default: 'free', ...more }],
  }
}

function grant(cluster: DisklessCluster, more: Partial<GrantRequest> = {}) {
  const { control, driver } = cluster.first
  const request = { ...ACME, id: 'payment-1', amount: 20, billing_day: SINCE, ...more }
  const editor = new GrantEditor(control.limits, driver)
  return cluster.until(editor.grant(request, { author: 'ann', waitForAll: true }))
}

/** How many of 30 checks pass, at each node in turn. */
async function passing(cluster: DisklessCluster, more: object = {}): Promise<number> {
  const descriptor = (name: string) => (name === 'plan' ? 'free' : SINCE)
  let passed = 0
  for (let count = 0; count < 30; count++) {
    const { checks } = cluster.nodes[count % cluster.nodes.length] ?? cluster.first
    const [answer] = await cluster.until(checks.checkAll([{ ...ACME, descriptor, ...more }]))
    expect(answer?.type).toBe('answer')
    if (answer?.type === 'answer' && answer.allowed) passed += 1
  }
  return passed
}

const stateOf = ({ first }: DisklessCluster) =>
  listGrants(first.control.limits, { limit: 1 }).grants[0]?.state

test.for([
  ['a rule', plain([{ rate: '100/s' }, ...ZERO]), {}],
  ['a tier', plans(ZERO), {}],
  ['a tier with a billing day', plans(ZERO, { billing_day: '{descriptor.since}' }), {}],
  ['a tier that counts together', plans(ZERO, { tiers_count: 'together' }), {}],
  ['a request', plain(PAID, { limits_from_request: true }), { limits: ZERO }],
] as const)('with 0/month in %s, only what is granted passes', async ([, rules, check]) => {
  const cluster = await DisklessCluster.start(2, { rules })
  expect(await passing(cluster, check)).toBe(0)
  expect(await grant(cluster, check)).toMatchObject({ grant: { state: 'active' }, warnings: [] })
  expect(await passing(cluster, check)).toBe(20)
  expect(await passing(cluster, { ...check, key: 'other' })).toBe(0)
})

test('a grant stays when its plan falls to 0/month, and so does the usage', async () => {
  const cluster = await DisklessCluster.start(1, { rules: plans(PAID) })
  expect(await passing(cluster)).toBe(5)
  await grant(cluster)
  await cluster.setLimits({ tier: 'free', limits: ZERO })
  expect(await passing(cluster)).toBe(15)
  const read = await cluster.until(cluster.first.checks.usage({ rule: 'api', keys: ['acme'] }))
  expect(read).toMatchObject([{ usage: [{ rate: '0/month', limit: 20, granted: 20, used: 20 }] }])
})

test('after the renewal, the plan blocks again, and its invoice has what the grant let pass', async () => {
  const rules = plans(ZERO, { tier_default: 'pro' })
  const cluster = await DisklessCluster.start(1, { rules }, '2027-03-31T23:58:00Z')
  await grant(cluster)
  expect(await passing(cluster)).toBe(20)
  await cluster.skip(240_000)
  expect(await passing(cluster)).toBe(0)
  const question = { rule: 'api', keys: ['acme'], descriptor: () => 'free', includeBlocked: true }
  expect(await cluster.until(cluster.first.checks.usage(question))).toMatchObject([
    { tier: 'free', usage: [{ rate: '0/month', limit: 0, remaining: 0, previous: { used: 20 } }] },
  ])
})

test('a reload from 0/month to 0/s blocks a key with a grant', async () => {
  const node = await startTestNode({ rules: plain(ZERO) })
  onTestFinished(() => node.close())
  const payload = { ...ACME, id: 'payment-1', amount: 20 }
  await node.admin.inject({ method: 'POST', url: '/api/v1/grants', payload })
  const check = () => node.app.inject({ method: 'POST', url: '/v1/check', payload: ACME })
  expect((await check()).json()).toMatchObject({ allowed: true, limit: 20, remaining: 19 })
  await node.reload(plain([{ rate: '0/s' }]))
  expect((await check()).json()).toMatchObject({ allowed: false, reason: 'blocked' })
})

test.for([
  ['0/s in the plan', { rule: 'api' }, [{ rate: '0/s' }, ...PAID]],
  ['another quota of 0 in the plan', { rule: 'api' }, [{ rate: '0/day' }, ...ZERO]],
  ['a block of the key', ACME, [{ rate: '0/s' }]],
  ['0/month for the key', ACME, ZERO],
] as const)('a grant lifts no block: %s', async ([, target, limits]) => {
  const cluster = await DisklessCluster.start(1, { rules: plain(ZERO) })
  await grant(cluster)
  await cluster.setLimits({ ...target, limits })
  expect(await passing(cluster)).toBe(0)
  expect(stateOf(cluster)).toBe('inactive')
  expect(await grant(cluster, { id: 'payment-2', per: 'month' })).toMatchObject({
    type: 'refused',
    detail: expect.stringContaining('a grant lifts no block'),
  })
})

test('a grant without a tier names the tiers that stay blocked', async () => {
  const cluster = await DisklessCluster.start(1, { rules: plans([{ rate: '0/s' }]) })
  expect(await grant(cluster)).toMatchObject({
    warnings: [expect.stringMatching(/no effect.*free/)],
  })
  expect(await passing(cluster)).toBe(0)
})

test.for([
  ['0/month', /^0\/month/],
  ['0/s', /^blocked/],
] as const)(
  'only a plan on which nothing can pass is shown as blocked: %s',
  async ([rate, text]) => {
    const limits = [{ rate }]
    const rules = { ...plans(limits), ...plain(limits), version: 1 }
    const terminal = new RecordedTerminal()
    await checkRules({ file: write('rules.json', JSON.stringify(rules)) }, terminal)
    const shown = terminal.printed.flatMap(
      (line) => /^(?:api|tier free) +(.*)/.exec(line)?.[1] ?? [],
    )
    expect([...shown, limitsText(limits)]).toEqual(Array(3).fill(expect.stringMatching(text)))
  },
)
