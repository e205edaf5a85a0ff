import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import type { LimitPage } from '../../../src/control/managed/views/limit-list.ts'
import { launchBrowser, NO_BROWSER, openPage } from '../../support/http/browser.ts'
import { fetchJson, sendJson } from '../../support/http/json-requests.ts'
import { changeLimit } from '../../support/limits/limit-changes.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNodes } from '../../support/processes/real-node.ts'

const MARKUP = '<img src="x" onerror="alert(1)">'
const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js')

let cluster: RealCluster
let browser: Browser
beforeAll(async () => {
  if (NO_BROWSER !== undefined) return
  cluster = await RealCluster.start(3)
  browser = await launchBrowser()
})
beforeEach(({ skip }) => skip(NO_BROWSER !== undefined, NO_BROWSER))
afterEach(async () => {
  // Open pages go on asking their nodes.
  await Promise.all(browser?.contexts().map((context) => context.close()) ?? [])
})
afterAll(async () => {
  await browser?.close()
  await cluster?.stop()
})

const open = (options = {}) => openPage(browser, cluster.named('n1').admin, options)

async function check(rule: string, key: string, cost = 1): Promise<void> {
  const answer = await sendJson(`${cluster.named('n2').url}/v1/check`, { rule, key, cost })
  expect(answer.status).toBe(200)
}

test('explains a key, and shows its text as text', async () => {
  await check('slow', MARKUP, 60)
  const { page, complaints } = await open()
  await page.getByText('3 nodes running').waitFor()
  const form = page.locator('#key-form')
  await form.getByLabel('Rule').selectOption('slow')
  await form.getByLabel('Key').fill(MARKUP)
  await form.getByRole('button', { name: 'Explain' }).click()
  const result = page.locator('#key-result')
  await result.getByText(MARKUP).waitFor()
  await result.getByText(/n\d decides/).waitFor()
  await result.getByText(/^[1-9]\d* of 60 tokens in use$/).waitFor()
  expect(await page.locator('#content img').count()).toBe(0)
  await form.getByLabel('Key').fill('..')
  await form.getByRole('button', { name: 'Explain' }).click()
  await result.getByRole('heading', { name: '.. in slow' }).waitFor()
  expect(complaints).toEqual([])
})

test('changes and removes a limit on all nodes, and undoes it', async () => {
  const { page, complaints } = await open()
  await page.getByText('3 nodes running').waitFor()
  await page.getByText('Change a limit').click()
  const form = page.locator('#limit-form')
  await form.getByLabel('Rule').selectOption('slow')
  await form.getByLabel('Key').fill('acme')
  await form.getByLabel('Rate').fill('500/m')
  await form.getByLabel('Reason').fill(MARKUP)
  await form.getByRole('button', { name: 'Set limit' }).click()
  await page.locator('#limits li', { hasText: '500/m' }).getByText(MARKUP).waitFor()

  const listed = async () => {
    const url = `${cluster.named('n3').admin}/api/v1/rate-limits?rule=slow&key=acme`
    return (await fetchJson<LimitPage>(url)).limits
  }
  expect(await listed()).toMatchObject([{ limits: [{ rate: '500/m' }], reason: MARKUP }])
  await page.getByRole('button', { name: 'Remove the limits of acme' }).click()
  await page.getByText('None: the rules file applies to all keys.').waitFor()
  expect(await listed()).toEqual([])
  await page.getByRole('button', { name: 'Undo' }).click()
  await expect.poll(listed).toMatchObject([{ limits: [{ rate: '500/m' }] }])
  expect(complaints).toEqual([])
})

test('changes the first limit of a key, and keeps its other limits', async () => {
  const limits = [{ rate: '60/m', algorithm: 'sliding-window' }, { rate: '5000/d' }]
  const node = cluster.named('n1')
  await changeLimit(node, 'POST', '', { rule: 'slow', key: 'two', limits })
  const { page } = await open()
  await page.getByText('Change a limit').click()
  await page.locator('#limit-rule').selectOption('slow')
  await page.locator('#limit-key').fill('two')
  await page.getByText('algorithm: sliding-window').waitFor()
  const rate = page.getByLabel('Rate').first()
  expect(await rate.inputValue()).toBe('60/m')
  await rate.fill('90/m')
  await rate.press('Enter')
  await page.getByText('Done').waitFor()
  const stored = await fetch(`${node.admin}/api/v1/rate-limits?rule=slow&key=two`)
  const [changed] = ((await stored.json()) as LimitPage).limits
  expect(changed?.limits).toEqual([{ ...limits[0], rate: '90/m' }, limits[1]])
  await changeLimit(node, 'DELETE', `/${changed?.id}`)
})

test('asks before it removes a complete rule', async () => {
  const rule = { name: 'uploads', key: '{host}', limits: [{ rate: '10/m' }] }
  await changeLimit(cluster.named('n1'), 'POST', '', rule)
  const { page, complaints } = await open()
  await page.getByRole('button', { name: 'Remove the limits of uploads' }).click()
  await page.getByRole('dialog').getByText('rule uploads is removed').waitFor()
  await page.locator('#confirm-yes').click()
  await page
    .getByRole('button', { name: 'Remove the limits of uploads' })
    .waitFor({ state: 'hidden' })
  expect(complaints).toEqual([])
})

test('blocks the key that was selected, also if an input cannot have its text', async () => {
  await check('slow', 'ann\nx', 60)
  await check('slow', 'ann\nx')
  const { page, complaints } = await open()
  await page.locator('#top-keys').getByRole('button', { name: String.raw`ann\u000ax` }).click()
  await page.getByRole('button', { name: 'Change its limits' }).click()
  await page.getByRole('button', { name: 'Block' }).click()
  await page.getByText(String.raw`override of slow for "ann\nx" is added: blocked`).waitFor()
  await page.getByRole('button', { name: 'Undo' }).click()
  await page.getByText(String.raw`override of slow for "ann\nx" is removed`).waitFor()
  expect(complaints).toEqual([])
})

test('gives no verdict after a restart until the operator names the tier', async () => {
  const own = new RealCluster()
  onTestFinished(() => own.stop())
  await own.prepare(`version: 1
tiers: { free: { limits: [{ rate: 1000/month }] }, team: { limits: [{ rate: 1000000/month }] } }
rules: [{ name: api, tier: '{descriptor.plan}', tier_default: free, tiers_count: together }]`)
  const first = await own.launch('n1', [], own.dataFlags('n1'))
  const used = { rule: 'api', key: 'acme', cost: 1_501, descriptors: { plan: 'team' } }
  await sendJson(`${first.url}/v1/check`, used)
  await endNodes([first], 'SIGTERM')
  const { admin } = await own.launch('n1', [], own.dataFlags('n1'))
  const { page, complaints } = await openPage(browser, admin)
  await page.locator('#key-rule').selectOption('api')
  await page.locator('#key-key').fill('acme')
  await page.getByRole('button', { name: 'Explain' }).click()
  await page.getByText('No verdict: the tier of this key is not known.').waitFor()
  await page.getByText('if its tier is team: 1501 used of 1000000/month').waitFor()
  await page.locator('#key-tier').selectOption('team')
  await page.getByText('It has tokens left.').waitFor()
  await page.locator('#key-tier').selectOption('')
  await page.getByText('No verdict').waitFor()
  expect(complaints).toEqual([])
})

test('shows one figure for the recent refusals of a key, while they rise', async () => {
  for (let sent = 0; sent < 9; sent++) await check('slow', 'eager', 60)
  const { page } = await open()
  await page.locator('#top-keys').getByRole('button', { name: 'eager' }).click()
  await page.getByRole('heading', { name: 'eager in slow' }).waitFor()
  const figures = new Set<string | undefined>()
  while (figures.size < 3) {
    await check('slow', 'eager', 60)
    const text = (await page.locator('#content').textContent()) ?? ''
    const [, listed] = /eagerslow([\d,]+)/.exec(text) ?? []
    expect(text).toContain(`Refused ${listed} checks in the last 5 minutes.`)
    expect(text).toContain('Refused checks in the last 5 minutes')
    figures.add(listed)
  }
})

test.each(['light', 'dark'] as const)('has no accessibility errors in %s mode', async (mode) => {
  await check('slow', 'ada')
  // The content security policy would refuse the script that examines the page.
  const { page } = await open({ colorScheme: mode, bypassCSP: true })
  await page.getByText('3 nodes running').waitFor()
  await page.locator('#key-key').fill('ada')
  await page.getByRole('button', { name: 'Explain' }).click()
  await page.locator('#key-result').waitFor()
  for (const form of ['Change a limit', 'Give extra requests']) await page.getByText(form).click()
  await page.evaluate(readFileSync(AXE, 'utf8'))
  const violations = await page.evaluate(
    'axe.run().then(({ violations }) => violations.map(({ id, nodes }) => [id, nodes.map(({ html, failureSummary }) => html + failureSummary)]))',
  )
  expect(violations).toEqual([])
})

test('fits into 360 pixels', async () => {
  const { page } = await open({ viewport: { width: 360, height: 740 } })
  await page.getByText('3 nodes running').waitFor()
  for (const form of ['Change a limit', 'Give extra requests']) await page.getByText(form).click()
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
})

test('asks for a token, and forgets it with the tab', async () => {
  const token = 'b'.repeat(32)
  const tokenFile = join(cluster.folder, 'admin.token')
  writeFileSync(tokenFile, `${'a'.repeat(32)} ana\n${token} bob read-only\n`)
  const node = await cluster.launch('n4', cluster.named('n1').peer, [
    '--admin-token-file',
    tokenFile,
  ])
  const { page } = await openPage(browser, node.admin)
  const signIn = async (text: string) => {
    await page.getByLabel('Token').fill(text)
    await page.getByRole('button', { name: 'Sign in' }).click()
  }
  await signIn('wrong')
  await page.getByText('This token is not valid on this node.').waitFor()
  await signIn(token)
  await page.getByText('4 nodes running').waitFor()
  expect(await page.getByText('Change a limit').isVisible()).toBe(false)
  await page.reload()
  await page.getByText('4 nodes running').waitFor()

  const other = await openPage(browser, node.admin)
  await other.page.getByLabel('Token').waitFor()
  await page.getByRole('button', { name: 'Sign out' }).click()
  await page.getByLabel('Token').waitFor()
})

test('shows a killed node without a reload, and afterwards when it failed', async () => {
  const { page } = await open()
  await page.getByText('4 nodes running').waitFor()
  const shares = async () => {
    // Failed nodes come first.
    const rows = (await page.locator('#members tr').allInnerTexts()).sort()
    return rows.map((row) => tenthsIn(row.split('\t')[2] ?? ''))
  }
  const before = await shares()
  cluster.named('n3').process.kill('SIGKILL')
  await page.getByText('3 of 4 nodes running').waitFor()
  const after = await shares()
  expect([before, after].map(total)).toEqual([1_000, 1_000])
  expect(after[2]).toBe(0)
  const event = page.locator('#events').getByText('n3 has failed')
  await event.waitFor()
  await page.reload()
  await event.waitFor()
})

/** A share such as `33.4 %` in tenths of a percent. */
function tenthsIn(text: string): number {
  return Math.round(Number.parseFloat(text) * 10)
}

function total(shares: readonly number[]): number {
  return shares.reduce((sum, share) => sum + share, 0)
}

test('says which nodes do not answer, and when they are back', async () => {
  const { page } = await open()
  await page.getByText('3 of 4 nodes running').waitFor()
  const row = page.getByRole('row', { name: 'n2' })
  await row.getByRole('link').waitFor()
  const { process: hanging } = cluster.named('n2')
  hanging.kill('SIGSTOP')
  const warning = page.locator('#problems').getByText(/n2 (does not answer|is unreachable)/)
  await warning.waitFor()
  await page.reload()
  await row.getByRole('link').waitFor()
  expect(await row.getByRole('button', { name: 'Forget' }).count()).toBe(0)
  hanging.kill('SIGCONT')
  await warning.waitFor({ state: 'hidden' })
})

test('forgets a node that has left for good', async () => {
  const { page } = await open()
  const row = page.getByRole('row', { name: 'n3' })
  await row.getByRole('button', { name: 'Forget' }).click()
  await row.getByText('stopped').waitFor()
  await page.getByText('3 nodes running').waitFor()
})

test('says when its own node is gone, and links to others', async () => {
  const { page } = await open()
  await page.getByText('3 nodes running').waitFor()
  cluster.named('n1').process.kill('SIGKILL')
  await page.getByText('n1 does not answer this page.').waitFor()
  const link = page.getByRole('link', { name: 'Open n2' })
  await link.click()
  await page.getByText('as n2 sees it').waitFor()
})
