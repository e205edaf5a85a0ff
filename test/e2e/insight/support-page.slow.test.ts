import type { Page } from 'playwright-core'
import { expect, type TestContext, test } from 'vitest'
import type { LimitPage } from '../../../src/control/managed/views/limit-list.ts'
import { limitsText } from '../../../src/control/managed/views/limits-text.ts'
import { browserOfTest, openPage } from '../../support/http/browser.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { changeLimit } from '../../support/limits/limit-changes.ts'
import { repeatIfLate } from '../../support/processes/late-owners.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

// The jobs of support, on the live page of n1. Customers ask n2, and the results are read at n3.

const RULES = `version: 1
tiers:
  free: { limits: [{ rate: 10/m }, { rate: 1000/month }] }
  pro: { limits: [{ rate: 100/m }, { rate: 50000/month }] }
  prepaid: { limits: [{ rate: 10/m }, { rate: 0/month }] }
rules:
  - { name: api, limits: [{ rate: 6/h, burst: 3 }, { rate: 500/month }] }
  - { name: plans, tier: '{descriptor.plan}', tier_default: free }
`
const cluster = temporaryCluster(3, RULES)

const check = (rule: string, key: string, more = {}) =>
  checkAt(cluster.named('n2'), { rule, key, ...more })

async function storedLimits(rule: string, key: string): Promise<string | undefined> {
  const url = `${cluster.named('n3').admin}/api/v1/rate-limits?${new URLSearchParams({ rule, key })}`
  const [entry] = (await fetchJson<LimitPage>(url)).limits
  return entry && limitsText(entry.limits)
}

async function open(skip: TestContext['skip']): Promise<Page> {
  const { page } = await openPage(await browserOfTest(skip), cluster.named('n1').admin)
  await page.getByText('3 nodes running').waitFor()
  return page
}

async function explain(page: Page, rule: string, key: string): Promise<void> {
  await page.locator('#key-rule').selectOption(rule)
  await page.locator('#key-key').fill(key)
  await page.getByRole('button', { name: 'Explain' }).click()
}

/** Opens the form for a key, and waits until it shows these rates. */
async function edit(page: Page, rule: string, key: string, rates: readonly string[]) {
  if (!(await page.locator('#limit-form').isVisible()))
    await page.getByText('Change a limit').click()
  await page.locator('#limit-rule').selectOption(rule)
  await page.locator('#limit-key').fill(key)
  await expectRates(page, rates)
  return page.getByLabel('Rate')
}

async function expectRates(page: Page, rates: readonly string[]): Promise<void> {
  const editable = page.locator('#limit-rows input[placeholder="100/m"]:not([readonly])')
  const shown = async () => Promise.all((await editable.all()).map((one) => one.inputValue()))
  await expect.poll(shown).toEqual(rates)
}

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })

test('a refused key shows its limit and its wait, and can be reset', async ({ skip }) => {
  await repeatIfLate(cluster.nodes, async (attempt) => {
    const key = `refused-${attempt}`
    const page = await open(skip)
    await check('api', key, { cost: 3 })
    const { allowed, retryAfterMs } = await check('api', key)
    expect(allowed).toBe(false)
    await explain(page, 'api', key)
    const why = page.getByText('It has used up its limit of 6/h. The next check fits in')
    const waitMs = 1_000 * Number(/([\d.]+) s\./.exec((await why.textContent()) ?? '')?.[1])
    expect(waitMs).toBeLessThanOrEqual(retryAfterMs + 100)
    expect(waitMs).toBeGreaterThan(retryAfterMs - 60_000)

    await button(page, 'Reset its usage').click()
    await button(page, 'Cancel').click()
    expect((await check('api', key)).allowed).toBe(false)
    await button(page, 'Reset its usage').click()
    await page.getByRole('dialog').getByText('That includes quotas').waitFor()
    await button(page, 'Reset it').click()
    await page.getByText('The key has all its tokens again.').waitFor()
    await expect.poll(async () => (await check('api', key)).allowed).toBe(true)
  })
})

test('a raised quota keeps the rate, and a limit goes only if it is removed', async ({ skip }) => {
  const page = await open(skip)
  const rates = await edit(page, 'api', 'quota', ['6/h', '500/month'])
  await rates.nth(1).fill('900/month')
  await button(page, 'Set limit').click()
  await expect.poll(() => storedLimits('api', 'quota')).toBe('6/h burst 3 and 900/month')

  await expect.poll(() => page.locator('#limit-key').inputValue()).toBe('')
  await edit(page, 'api', 'quota', ['6/h', '900/month'])
  await button(page, 'Remove this limit').last().click()
  await button(page, 'Set limit').click()
  await expect.poll(() => storedLimits('api', 'quota')).toBe('6/h burst 3')
})

test('a higher rate keeps the quota of the plan', async ({ skip }) => {
  const page = await open(skip)
  await check('plans', 'paying', { descriptors: { plan: 'pro' } })
  const rates = await edit(page, 'plans', 'paying', ['100/m', '50000/month'])
  await rates.first().fill('300/m')
  await button(page, 'Set limit').click()
  await expect.poll(() => storedLimits('plans', 'paying')).toBe('300/m and 50000/month')
})

test('a higher rate does not prolong a raise of the quota', async ({ skip }) => {
  const page = await open(skip)
  const expires = new Date(Date.now() + 2 * 3_600_000).toISOString()
  const limits = [{ rate: '6/h' }, { rate: '900/month' }]
  await changeLimit(cluster.named('n1'), 'POST', '', { rule: 'api', key: 'brief', limits, expires })
  await (await edit(page, 'api', 'brief', ['6/h', '900/month'])).first().fill('60/h')
  await button(page, 'Set limit').click()
  await expect.poll(() => storedLimits('api', 'brief')).toBe('60/h and 900/month')
  const url = `${cluster.named('n3').admin}/api/v1/rate-limits?rule=api&key=brief`
  expect((await fetchJson<LimitPage>(url)).limits).toMatchObject([{ expires }])
})

test('a higher rate does not block a key whose plan has a quota of 0', async ({ skip }) => {
  const page = await open(skip)
  await edit(page, 'plans', 'granted', [''])
  await page.locator('#limit-tier').selectOption('prepaid')
  await expectRates(page, ['10/m', '0/month'])
  await page.getByLabel('Rate').first().fill('100/m')
  await button(page, 'Set limit').click()
  await page.getByText('Rate: 0/month would block this key').waitFor()
  expect(await storedLimits('plans', 'granted')).toBeUndefined()
})

test('the default plan is not shown as that of a key without checks', async ({ skip }) => {
  const page = await open(skip)
  await explain(page, 'plans', 'unseen')
  const source = () => page.locator('#key-source').textContent()
  await expect.poll(source).toContain('tier free, unless its checks name another')
})

test('a key without checks gets no limits of a guessed plan', async ({ skip }) => {
  const page = await open(skip)
  await (await edit(page, 'plans', 'quiet', [''])).fill('300/m')
  await button(page, 'Set limit').click()
  await page.getByText('Tier: choose that of this key (free, ').waitFor()
  await page.locator('#limit-tier').selectOption('pro')
  await expectRates(page, ['100/m', '50000/month'])
  await page.getByLabel('Rate').first().fill('300/m')
  await button(page, 'Set limit').click()
  await expect.poll(() => storedLimits('plans', 'quiet')).toBe('300/m and 50000/month')
})

test('a rate without a key does not end the plans of a rule', async ({ skip }) => {
  const page = await open(skip)
  const rate = await edit(page, 'plans', 'forgotten', [''])
  await page.locator('#limit-key').fill('')
  await page.locator('#limit-tiers').waitFor({ state: 'hidden' })
  await rate.fill('300/m')
  await button(page, 'Set limit').click()
  await page.getByText('Key: name a customer. This rule has the limits of its tiers').waitFor()
})

test('a form without an edit gives lasting limits no end', async ({ skip }) => {
  const page = await open(skip)
  await (await edit(page, 'api', 'lasting', ['6/h', '500/month'])).first().fill('60/h')
  await page.locator('#limit-hours').selectOption({ label: 'always' })
  await button(page, 'Set limit').click()
  await page.locator('#limits li', { hasText: 'lasting' }).waitFor()
  await edit(page, 'api', 'lasting', ['60/h', '500/month'])
  await button(page, 'Set limit').click()
  await page.getByText('These are the present limits: write others.').waitFor()
})

test('a raise for some time is back after a block', async ({ skip }) => {
  const page = await open(skip)
  await (await edit(page, 'api', 'raised', ['6/h', '500/month'])).first().fill('60/h')
  await button(page, 'Set limit').click()
  await page.locator('#limits li', { hasText: /raised.*60\/h/ }).waitFor()
  await edit(page, 'api', 'raised', ['60/h', '500/month'])
  await button(page, 'Block key').click()
  await page.getByText('For: choose how long the block lasts').waitFor()
  await page.locator('#limit-hours').selectOption('always')
  await button(page, 'Block key').click()
  await expect.poll(() => storedLimits('api', 'raised')).toBe('blocked')
  await page.locator('#limits li', { hasText: 'blocked' }).waitFor()
  await button(page, 'Remove the limits of raised').dblclick({ delay: 150 })
  await page.locator('#limits li', { hasText: /raised.*500\/month.*until/ }).waitFor()
  await expect.poll(() => storedLimits('api', 'raised')).toBe('60/h burst 3 and 500/month')
})

test('spaces around a pasted key are left out', async ({ skip }) => {
  const page = await open(skip)
  await edit(page, 'api', ' pasted ', ['6/h', '500/month'])
  await button(page, 'Block key').click()
  await expect.poll(async () => (await check('api', 'pasted')).reason).toBe('blocked')
  await explain(page, 'api', 'pasted ')
  await page.locator('#key-why').getByText('Blocked until').waitFor()
})

test.for([0, 150])(
  'a double click of %i ms is one change, and one undo',
  async (delay, { skip }) => {
    const key = `double-${delay}`
    const node = cluster.named('n1')
    const { id } = await changeLimit(node, 'POST', '', {
      rule: 'api',
      key,
      limits: [{ rate: '7/h' }],
    })
    const page = await open(skip)
    await (await edit(page, 'api', key, ['7/h'])).fill('8/h')
    await button(page, 'Set limit').dblclick({ delay })
    await button(page, 'Undo').dblclick({ delay })
    await page.locator('#limit-result').getByText('-> 7/h').waitFor()
    const history = `${node.admin}/api/v1/rate-limits/${id}/history`
    const { changes } = await fetchJson<{ changes: { limits: unknown }[] }>(history)
    expect(changes.map(({ limits }) => limitsText(limits))).toEqual(['7/h', '8/h', '7/h'])
  },
)

test('the events name the key of a change', async ({ skip }) => {
  const page = await open(skip)
  await edit(page, 'api', 'named', ['6/h', '500/month'])
  await button(page, 'Block key').click()
  await page.locator('#events').getByText('has set key named of rule api to blocked').waitFor()
  await button(page, 'Undo').click()
  await page.locator('#events').getByText('removed the limits of key named of rule api').waitFor()
})

test.for([
  ['Rate', 'fast', /^rate "fast" .*\d+\/[smh]/],
  ['Burst', 'many', /^burst .*such as 20, not "many"/],
  ['Burst', '1,000', /^burst .*such as 20, not "1,000"/],
] as const)(
  '%s %s is refused with its field and an example',
  async ([field, text, says], { skip }) => {
    const page = await open(skip)
    await edit(page, 'api', 'wrong', ['6/h', '500/month'])
    await page.getByLabel(field).first().fill(text)
    await button(page, 'Set limit').click()
    await expect.poll(() => page.locator('#limit-result').textContent()).toMatch(says)
    expect(await storedLimits('api', 'wrong')).toBeUndefined()
  },
)
