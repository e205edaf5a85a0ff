import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { LASTING } from '../../../src/telemetry/timeline/timeline-event.ts'
import { browserOfTest, openPage } from '../../support/http/browser.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

const RULES = 'version: 1\nrules: [{ name: api, limits: [{ rate: 1/d }] }]\n'
/** A key is recorded once a minute. */
const REFUSED_MS = LASTING.refused.atLeastMs + 10_000

test('the events name a refused key, unless the nodes keep no texts of keys', {
  timeout: 3 * REFUSED_MS,
}, async ({ skip }) => {
  const browser = await browserOfTest(skip)
  const [plain, hashing] = await Promise.all([
    clusterOfTest(2, RULES),
    clusterOfTest(2, RULES, ['--limit-keys', 'hash']),
  ])
  for (const endMs = Date.now() + REFUSED_MS; Date.now() < endMs; await sleep(1_000))
    for (const cluster of [plain, hashing])
      await checkAt(cluster.named('n2'), { rule: 'api', key: 'acme' })
  const eventAt = async (cluster: typeof plain) => {
    const { page } = await openPage(browser, cluster.named('n1').admin)
    return page.locator('#events').getByText('is refused again and again').textContent()
  }
  expect(await eventAt(plain)).toBe('key acme of rule api is refused again and again')
  expect(await eventAt(hashing)).toMatch(/^key [\w-]+\.[\w-]+ of rule api/)
})
