import { expect, onTestFinished, test } from 'vitest'
import { bucketOf, QuotaClient } from '../../support/envoy/quotas/quota-client.ts'
import { browserOfTest, openPage } from '../../support/http/browser.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

const RULES = `version: 1
rules:
  - name: per-user
    match: { descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: 100/s }]
`

test('the page shows quotas only while there are some, and their keys as text', async ({
  skip,
}) => {
  const browser = await browserOfTest(skip)
  const cluster = await clusterOfTest(1, RULES, ['--rls', '127.0.0.1:0'])
  const { admin, rls } = cluster.named('n1')
  const { page, complaints } = await openPage(browser, admin)
  const section = page.locator('#quotas')
  await section.getByText('On all nodes').waitFor({ state: 'attached' })
  expect(await section.isVisible()).toBe(false)

  const envoy = new QuotaClient(`${rls}`)
  onTestFinished(() => envoy.close())
  envoy.report([{ bucket: bucketOf('<b>ann</b>\u202e'), allowed: 8, denied: 3, elapsedMs: 2_000 }])
  await section.waitFor()
  const cells = await section.locator('tbody tr > *').allTextContents()
  expect(cells.slice(0, 4)).toEqual([
    '<b>ann</b>\\u202e',
    'per-user',
    expect.stringMatching(/^127/),
    'n1',
  ])
  expect(cells.slice(-2)).toEqual(['4', '1.5'])

  envoy.end()
  await section.waitFor({ state: 'hidden' })
  expect(complaints).toEqual([])
})
