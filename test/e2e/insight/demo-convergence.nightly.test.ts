import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { browserOfTest, openPage } from '../../support/http/browser.ts'
import { startDemo } from '../../support/processes/demo.ts'
import { stopProcess } from '../../support/processes/real-node.ts'

// With PICTURES=FOLDER, the test stores a picture of the split and of the merge.

const PATIENCE = { timeout: 45_000, interval: 250 }

test('the copies of a G-Counter differ in a split and merge after it, and the honest key is never refused', {
  timeout: 180_000,
}, async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const demo = startDemo()
  onTestFinished(() => stopProcess(demo.process, 'SIGTERM'))
  const { nodes } = await demo.ready
  const viewport = { width: 1280, height: 800 }
  const { page, complaints } = await openPage(browser, nodes[0]?.admin ?? '', { viewport })
  const press = (name: string) => page.getByRole('button', { name }).click()
  /** For each copy: the counts of n1, n2 and n3, and their sum. */
  const copies = async () => {
    const rows = await page.locator('#demo-copies tr').allInnerTexts()
    return rows.map((row) => row.split('\t').slice(1).map(Number))
  }
  const picture = async (name: string) => {
    const { PICTURES } = process.env
    if (PICTURES) await page.screenshot({ path: join(PICTURES, `demo-${name}.png`) })
  }

  await press('Start traffic')
  await expect.poll(async () => (await copies())[0]?.[3], PATIENCE).toBeGreaterThan(5)
  await page.getByText('The copies are equal').waitFor()

  await press('Split the network')
  const unknownToN1 = async () => {
    const [n1, , n3] = await copies()
    return Number(n3?.[2]) - Number(n1?.[2])
  }
  await expect.poll(unknownToN1, PATIENCE).toBeGreaterThan(5)
  await page.getByText('gossip cannot cross the split').waitFor()
  expect(await page.locator('#demo-copies tr:has(mark)').count()).toBe(3)
  await picture('split')

  await press('Stop traffic')
  const split = await copies()
  await press('Heal the network')
  await page.getByText('The copies are equal').waitFor(PATIENCE)
  const [merged = [], ...others] = await copies()
  expect(others).toEqual([merged, merged])
  for (const copy of split) {
    for (const [column, count] of copy.entries())
      expect(merged[column]).toBeGreaterThanOrEqual(count)
  }
  await picture('healed')
  expect(await page.locator('#demo-honest').textContent()).toMatch(/[1-9][\d,]* allowed, 0 refused/)
  expect(complaints).toEqual([])
})
