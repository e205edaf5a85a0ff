import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import type { DemoState } from '../../../src/cli/dev/demo-state.ts'
import type { ClusterStatus } from '../../../src/runtime/node-api.ts'
import { browserOfTest, openPage } from '../../support/http/browser.ts'
import { fetchJson, sendJson } from '../../support/http/json-requests.ts'
import { startDemo } from '../../support/processes/demo.ts'
import { inspectionOf } from '../../support/processes/real-cluster.ts'
import { stopProcess } from '../../support/processes/real-node.ts'

// A visitor's first minute. With PICTURES=FOLDER, the test stores a picture of each step.

const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js')
const PATIENCE = { timeout: 60_000, interval: 500 }
const COMPLETE_USAGE = /^(Stored .* tokens? used|Nothing is stored .* when it ends)\.$/
const STEADY_SECONDS = 5

test('the limit holds while a visitor kills the owner on its own page and splits the network', {
  timeout: 240_000,
}, async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const demo = startDemo()
  onTestFinished(() => stopProcess(demo.process, 'SIGTERM'))
  const { nodes } = await demo.ready
  const [n1 = '', n2 = '', n3 = ''] = nodes.map(({ admin }) => admin)
  const [owner] = (await inspectionOf({ admin: n1 }, 'demo', 'visitor')).owners
  const ownPage = nodes.find(({ name }) => name === owner)?.admin ?? ''
  // The content security policy would refuse the script that examines the page.
  const { page, complaints } = await openPage(browser, ownPage, { bypassCSP: true })
  const press = (name: string) => page.getByRole('button', { name }).click()
  const step = async (name: string, allowed: number, deciders: number) => {
    await expect.poll(() => isSteady(n1, allowed, deciders), PATIENCE).toBe(true)
    for (const width of [390, 1440]) {
      await page.setViewportSize({ width, height: 900 })
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width)
      const { PICTURES } = process.env
      const path = PICTURES && join(PICTURES, `${name}-${width}.png`)
      if (path) await page.screenshot({ path })
    }
  }

  await press('Start traffic')
  await step('healthy', 100, 1)
  const usage = () => page.locator('#usage-text').textContent()
  await expect.poll(usage, PATIENCE).toMatch(COMPLETE_USAGE)
  const link = await page.locator('#members a').first().getAttribute('href')
  expect([`${n1}/`, `${n2}/`]).toContain(link)

  await press(`Kill ${owner}`)
  await page.getByText('2 of 3 nodes running').waitFor()
  await page.reload()
  await page.getByText('2 of 3 nodes running').waitFor()
  await step('killed', 100, 1)
  await press(`Restart ${owner}`)
  await page.locator('#headline', { hasText: /^3 nodes running/ }).waitFor()
  await page.getByText(`as ${owner} sees it`).waitFor()
  await step('restarted', 100, 1)
  await expect.poll(usage, { timeout: 10_000 }).toMatch(COMPLETE_USAGE)

  await press('Split the network')
  // The majority misses only one node, so it has the whole limit. The single node has its third.
  await step('split', 133, 2)
  expect(await Promise.all([n1, n2, n3].map(reachedBy))).toEqual([2, 2, 1])
  await expectOtherSide(page, owner === 'n3' ? ['n1', n1] : ['n3', n3])
  const minority = await openPage(browser, n3)
  await expectFiguresOfMinority(minority.page)
  await minority.page.close()
  await page.evaluate(readFileSync(AXE, 'utf8'))
  expect(await page.evaluate('axe.run("#demo").then((it) => it.violations)')).toEqual([])
  await press('Heal the network')
  await expect.poll(() => Promise.all([n1, n2, n3].map(reachedBy)), PATIENCE).toEqual([3, 3, 3])
  await step('healed', 100, 1)
  for (const text of [
    /^n1 is unreachable, as n3 sees it$/,
    /^n3 is unreachable, as n[12] sees it$/,
  ])
    await page.locator('#events').getByText(text).first().waitFor()
  await page.getByRole('heading', { name: 'Checks of all keys, on all nodes' }).waitFor()

  const limits = [{ rate: '50/s' }]
  await sendJson(`${n1}/api/v1/rate-limits`, { rule: 'demo', key: 'visitor', limits })
  await page.locator('#demo-limit').getByText('50').waitFor()
  expect(complaints).toEqual([])
})

/** The page says that a node behind the split is unreachable, links to it, and does not offer to forget it. */
async function expectOtherSide(
  page: Page,
  [name, admin]: readonly [string, string],
): Promise<void> {
  const row = page.locator('#members tr', { hasText: name })
  await row.getByText('unreachable').waitFor()
  await page.locator('#events').getByText(`${name} is unreachable`).waitFor()
  expect(await row.getByRole('link').getAttribute('href')).toBe(`${admin}/`)
  expect(await page.getByRole('button', { name: 'Forget' }).count()).toBe(0)
  expect(await page.locator('#headline').textContent()).toMatch(/^\d of 3 nodes reachable/)
  for (const place of ['#members', '#problems'])
    expect(await page.locator(place).textContent()).not.toContain('failed')
  expect(await page.getByText('owns the key on its side').count()).toBe(2)
}

/** On the page of n3, each figure says which rule and which nodes it counts. */
async function expectFiguresOfMinority(page: Page): Promise<void> {
  for (const text of [
    'Checks of all keys, without n1 and n2',
    // The monthly quota has the largest bound, and not the rule of the chart.
    'worst-case overshoot of the rule plans',
    /^Refused [\d,]+ checks in the last 5 minutes, without n1 and n2\./,
    /^It has .*\. But because of the split, this side admits only 33\.3\s% of the limit/,
  ])
    await page.getByText(text).waitFor()
  const limit = await page.locator('#key-limits').textContent()
  expect(limit).toMatch(/^100\/s burst 100\d+ of 100 tokens in use$/)
}

/** Whether the last seconds have about `expected` allowed checks each, and many refusals. */
async function isSteady(admin: string, expected: number, deciders: number): Promise<boolean> {
  const { traffic, marks } = await fetchJson<DemoState>(`${admin}/api/v1/demo`)
  const all = traffic?.seconds ?? []
  const seconds = all.slice(-STEADY_SECONDS)
  const allowed = seconds.flatMap(({ allowedBy }) => Object.values(allowedBy))
  const rate = allowed.reduce((sum, count) => sum + count, 0) / STEADY_SECONDS
  return (
    marks.every(({ second }) => second < all.length - STEADY_SECONDS) &&
    seconds.every((it) => it.deciders.length === deciders && it.refused > 0) &&
    Math.abs(rate - expected) < expected / 20
  )
}

async function reachedBy(admin: string): Promise<number> {
  const { members } = await fetchJson<ClusterStatus>(`${admin}/api/v1/cluster`)
  return members.filter(({ state, self, linked }) => state === 'active' && (self || linked)).length
}
