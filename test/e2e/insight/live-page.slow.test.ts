import { expect, test } from 'vitest'
import type { LimitPage } from '../../../src/control/managed/views/limit-list.ts'
import { limitsText } from '../../../src/control/managed/views/limits-text.ts'
import { browserOfTest, openPage } from '../../support/http/browser.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { changeLimit, limitsOf } from '../../support/limits/limit-changes.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

// The live page of a real node. What it can do is tested in live-page.nightly.test.ts.

const cluster = temporaryCluster(1)

test('the page has all its files, and each is sent only once', async () => {
  const { admin } = cluster.named('n1')
  const page = await (await fetch(admin)).text()
  const files = Array.from(page.matchAll(/(?:src|href)="([^"]+)"/g), ([, path = '']) => path)
  expect(files).toContain('ui/page.js')
  const style = await (await fetch(`${admin}/ui/style.css`)).text()
  const fonts = Array.from(style.matchAll(/url\("([^"]+)"\)/g), ([, path = '']) => `ui/${path}`)
  for (const path of ['', ...files, ...fonts]) {
    const first = await fetch(`${admin}/${path}`)
    expect(first.status, path).toBe(200)
    expect((await first.arrayBuffer()).byteLength, path).toBeGreaterThan(100)
    const headers = { 'if-none-match': first.headers.get('etag') ?? '' }
    expect((await fetch(`${admin}/${path}`, { headers })).status, path).toBe(304)
  }
})

test('a node of weir serve has none of the routes of the demo', async () => {
  const { admin, url } = cluster.named('n1')
  for (const server of [admin, url]) {
    expect((await fetch(`${server}/api/v1/demo`)).status).toBe(404)
    for (const path of ['traffic/start', 'network/split', 'nodes/n1/kill', 'nodes/n1/restart']) {
      expect((await fetch(`${server}/api/v1/demo/${path}`, { method: 'POST' })).status).toBe(404)
    }
  }
})

test('a browser shows the node', async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const { page, complaints } = await openPage(browser, cluster.named('n1').admin)
  await page.getByText('1 node running').waitFor()
  expect(await page.getByRole('row', { name: 'n1' }).textContent()).toContain('running')
  await page.locator('#events').getByText('n1 is running').waitFor()
  for (const part of ['#demo', '#limit-form', '#grant-form'])
    expect(await page.locator(part).isVisible(), part).toBe(false)
  expect(complaints).toEqual([])
})

test('a wrong limit is explained without its place in the request', async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const { page } = await openPage(browser, cluster.named('n1').admin)
  await page.getByText('Change a limit').click()
  const rate = page.getByLabel('Rate')
  // The form has its rules when it shows the present limit.
  await expect.poll(() => rate.inputValue()).not.toBe('')
  await rate.fill('100/min')
  await page.getByRole('button', { name: 'Set limit' }).click()
  const text = 'rate "100/min" is not valid: write 100/m'
  await page.getByText(text, { exact: true }).waitFor()
})

test('an answer that is cut off is asked for again, with the whole chart', async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const page = await browser.newPage()
  const asked: (string | null)[] = []
  await page.route('**/api/v1/overview?*', (route, request) => {
    asked.push(new URL(request.url()).searchParams.get('seconds'))
    return asked.length === 1 ? route.fulfill({ body: '{"node":' }) : route.continue()
  })
  await page.goto(cluster.named('n1').admin)
  await page.getByText('1 node running').waitFor()
  expect(asked.slice(0, 2)).toEqual(['299', '299'])
})

test('a hundred nodes do not push the other cards far down', async ({ skip }) => {
  const page = await (await browserOfTest(skip)).newPage()
  await page.route('**/overview*', async (route) => {
    const overview = await (await route.fetch()).json()
    const [self] = overview.members
    for (let pod = 1; pod < 100; pod++)
      overview.members.push({ ...self, id: `id-${pod}`, name: `pod-${pod}`, self: false })
    await route.fulfill({ json: overview })
  })
  await page.goto(cluster.named('n1').admin)
  await expect.poll(() => page.locator('#members tr').count()).toBe(100)
  const card = await page.getByRole('region', { name: 'Nodes', exact: true }).boundingBox()
  expect(card?.height).toBeLessThan(600)
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

test('a change for all keys is made only after a question, and can be undone', async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const { url, admin } = cluster.named('n1')
  await fetch(`${url}/v1/gate?rule=slow&key=ann&cost=9`)
  const limits = async () => {
    const { limits } = await fetchJson<LimitPage>(`${admin}/api/v1/rate-limits`)
    return limits.map((limit) => limitsText(limit.limits))
  }
  const { page, complaints } = await openPage(browser, admin)
  await page.getByText('Change a limit').click()
  await page.locator('#limit-rule').selectOption('slow')
  const rate = page.getByLabel('Rate')
  await expect.poll(() => rate.inputValue()).toBe('60/m')
  await rate.press('Enter')
  await page.getByText('These are the present limits').waitFor()

  await rate.fill('1/h')
  await rate.press('Enter')
  const question = page.getByRole('dialog')
  await question.getByText('rule slow: limits 60/m burst 60 -> 1/h burst 1').waitFor()
  await question.getByText('of the 1 most active keys, 1 would be refused now').waitFor()
  await page.keyboard.press('Enter')
  await question.waitFor({ state: 'hidden' })
  expect(await limits()).toEqual([])

  await rate.press('Enter')
  await question.getByRole('button', { name: 'Change it for all keys' }).click()
  await expect.poll(limits).toEqual(['1/h'])
  await page.getByRole('button', { name: 'Undo' }).click()
  await expect.poll(limits).toEqual([])
  expect(complaints).toEqual([])
})

test('a rollout can be undone, whatever was done with it', async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const { admin } = cluster.named('n1')
  const limits = async () => {
    return (await fetchJson<LimitPage>(`${admin}/api/v1/rate-limits`)).total
  }
  const { page } = await openPage(browser, admin)
  const rollout = page.locator('#rollouts li')
  const undo = page.getByRole('button', { name: 'Undo' })
  await page.getByText('Change a limit').click()
  await page.locator('#limit-rule').selectOption('demo')
  await page.getByLabel('Rate').fill('7/m')
  await page.getByRole('button', { name: 'Try on 10 % of the keys' }).click()
  await undo.click()
  await rollout.getByText('aborted').waitFor()
  await undo.click()
  await rollout.getByText('running').waitFor()
  await page.getByRole('button', { name: 'Use for all keys' }).click()
  await expect.poll(limits).toBe(1)
  await undo.click()
  await expect.poll(limits).toBe(0)
})

test('a grant is given once, and can be revoked', async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const node = cluster.named('n1')
  const key = '<b>acme</b>'
  await changeLimit(node, 'POST', '', { rule: 'slow', key, limits: [{ rate: '100/year' }] })
  const { page, complaints } = await openPage(browser, node.admin)
  await page.getByText('Give extra requests').click()
  const form = page.locator('#grant-form')
  await page.locator('#grant-rule').selectOption('slow')
  await form.getByLabel('Key').fill(key)
  await form.getByLabel('Amount').fill('5000')
  await form.getByPlaceholder('ticket or order').fill('ticket-1')
  await form.getByRole('button').click()
  await page.locator('#grants').getByText(key).waitFor()
  await form.getByRole('button').click()
  await page.getByText('this was done already').waitFor()
  expect(await limitsOf([node], key)).toEqual([5_100])
  await page.locator('#key-rule').selectOption('slow')
  await page.locator('#key-key').fill(key)
  await page.getByRole('button', { name: 'Explain' }).click()
  await page.getByText('0 of 5,100 tokens in use').waitFor()
  expect(await page.locator('#key-source').textContent()).toContain('5,000 extra tokens granted')
  await page.getByRole('button', { name: 'Revoke the grant ticket-1' }).click()
  await page.locator('#grants').getByText('revoked').waitFor()
  expect(await limitsOf([node], key)).toEqual([100])
  expect(complaints).toEqual([])
})

test('a block that is ended early returns to the limits that it has interrupted', async ({
  skip,
}) => {
  const browser = await browserOfTest(skip)
  const node = cluster.named('n1')
  const bob = { rule: 'slow', key: 'bob' }
  await changeLimit(node, 'POST', '', { ...bob, limits: [{ rate: '50/year' }] })
  await changeLimit(node, 'POST', '', { ...bob, limits: [{ rate: '0/s' }] })
  const { page } = await openPage(browser, node.admin)
  await page.getByRole('button', { name: 'Remove the limits of bob' }).click()
  await expect.poll(() => limitsOf([node], 'bob')).toEqual([50])
})
