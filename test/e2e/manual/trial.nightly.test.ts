import { RateLimiterMemory, RateLimiterRes } from 'rate-limiter-flexible'
import { expect, test } from 'vitest'
import type {
  ComparedRule,
  ComparisonList,
} from '../../../src/insight/keys/comparison/cluster-comparison.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

const LIMIT = 5
const CHECKS = 10
/** Two keys have another limit in Weir than in the present limiter. */
const RULES = `version: 1
rules:
  - name: per-user
    mode: shadow
    limits: [{ rate: ${LIMIT}/h, algorithm: fixed-window, opens: first-hit }]
overrides:
  - { rule: per-user, key: strict, limits: [{ rate: 3/h, algorithm: fixed-window, opens: first-hit }] }
  - { rule: per-user, key: generous, limits: [{ rate: 8/h, algorithm: fixed-window, opens: first-hit }] }
`

// If an owner is late on a busy machine, another node must not decide with fewer counts.
const cluster = temporaryCluster(3, RULES, PATIENT_FORWARDS)

/** The limiter that the application has. */
const present = new RateLimiterMemory({ points: LIMIT, duration: 3_600 })

async function isAllowedAtPresent(key: string): Promise<boolean> {
  try {
    await present.consume(key)
    return true
  } catch (refusal) {
    if (refusal instanceof RateLimiterRes) return false
    throw refusal
  }
}

function askWeir({ url }: RealNode, key: string, isAllowed: boolean): Promise<Answer> {
  const compare = isAllowed ? 'allowed' : 'denied'
  return fetchJson(`${url}/v1/check`, { rule: 'per-user', key, compare })
}

interface Answer {
  readonly allowed: boolean
  readonly reason: string
}

test('a trial beside rate-limiter-flexible blocks nobody, and finds the known differences', async () => {
  const counted = { bothAllow: 0, bothDeny: 0, onlyWeirDenies: 0, onlyOtherDenies: 0 }
  for (let n = 0; n < CHECKS; n++) {
    for (const [index, key] of ['ann', 'bob', 'strict', 'generous'].entries()) {
      const isAllowed = await isAllowedAtPresent(key)
      const node = cluster.nodes[(n + index) % cluster.nodes.length] as RealNode
      const { allowed, reason } = await askWeir(node, key, isAllowed)
      expect(allowed).toBe(true)
      const isRefusedByWeir = reason === 'shadow'
      if (isAllowed) counted[isRefusedByWeir ? 'onlyWeirDenies' : 'bothAllow'] += 1
      else counted[isRefusedByWeir ? 'bothDeny' : 'onlyOtherDenies'] += 1
    }
  }
  expect(counted).toEqual({ bothAllow: 18, bothDeny: 17, onlyWeirDenies: 2, onlyOtherDenies: 3 })
  for (const { admin } of cluster.nodes) {
    const { rules, missing } = await fetchJson<ComparisonList>(`${admin}/api/v1/comparison`)
    expect(missing).toEqual([])
    expect(rules).toHaveLength(1)
    const [{ keys, ...rule }] = rules as [ComparedRule]
    expect(rule).toMatchObject({ rule: 'per-user', checks: 4 * CHECKS, ...counted })
    expect(keys).toMatchObject([
      { key: 'generous', onlyWeirDenies: 0, onlyOtherDenies: 3, last: { reason: 'under_limit' } },
      { key: 'strict', onlyWeirDenies: 2, onlyOtherDenies: 0, last: { reason: 'over_limit' } },
    ])
  }
})
