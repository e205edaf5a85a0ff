import { afterAll, beforeAll, expect, test } from 'vitest'
import type {
  ComparedRule,
  ComparisonList,
} from '../../../src/insight/keys/comparison/cluster-comparison.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { NGINX_TRIAL } from '../../support/proxies/proxies.ts'
import { ProxyStand } from '../../support/proxies/proxy-stand.ts'

/** nginx admits 21 requests at once. */
const RULES = `version: 1
rules:
  - name: per-client
    mode: shadow
    key: "{ip}"
    limits: [{ rate: 100/m, burst: 10 }]
`
const REQUESTS = 40

const found = NGINX_TRIAL.find()
const stand = new ProxyStand(NGINX_TRIAL)
let node: RealNode

beforeAll(async () => {
  if (found !== true) return
  await stand.start(RULES)
  node = await stand.startNode()
})
afterAll(() => stand.stop())

async function comparison(): Promise<ComparedRule | undefined> {
  const list = (await (await fetch(`${node.admin}/api/v1/comparison`)).json()) as ComparisonList
  return list.rules[0]
}

test('nginx tells Weir about each request and how limit_req has decided', async ({ skip }) => {
  if (found !== true) return skip(found)
  const statuses: number[] = []
  for (let n = 0; n < REQUESTS; n++) {
    const method = n % 2 === 0 ? 'GET' : 'POST'
    statuses.push((await fetch(`${stand.url}/items?n=${n}`, { method })).status)
  }
  const denied = statuses.filter((status) => status === 429).length
  expect(statuses.filter((status) => status === 200)).toHaveLength(REQUESTS - denied)
  expect(denied).toBeGreaterThan(5)
  await within(PATIENCE_MS, async () => (await comparison())?.checks === REQUESTS)
  const { bothAllow, bothDeny, onlyWeirDenies, onlyOtherDenies } =
    (await comparison()) as ComparedRule
  expect(bothDeny + onlyOtherDenies).toBe(denied)
  expect(bothAllow + onlyWeirDenies).toBe(REQUESTS - denied)
  expect(onlyWeirDenies).toBeGreaterThan(5)
  expect(stand.reached).toHaveLength(REQUESTS - denied)
})

test('nginx answers clients while no node runs', async ({ skip }) => {
  if (found !== true) return skip(found)
  node.process.kill('SIGKILL')
  for (let n = 0; n < 5; n++) expect([200, 429]).toContain((await fetch(stand.url)).status)
})
