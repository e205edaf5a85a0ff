import { expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { repeatIfLate } from '../../support/processes/late-owners.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

const cluster = temporaryCluster(3)

/** The owners of 10,000 keys as one node names them. */
async function ownersAt({ url }: RealNode): Promise<string[]> {
  const owners: string[] = []
  for (let from = 0; from < 10_000; from += 1_000) {
    const checks = Array.from({ length: 1_000 }, (_, at) => {
      return { rule: 'demo', key: `key-${from + at}`, cost: 0 }
    })
    const { answers } = await fetchJson<{ answers: Answer[] }>(`${url}/v1/check`, { checks })
    owners.push(...answers.map(({ owner }) => owner))
  }
  return owners
}

test('three nodes agree on the owner of each of 10,000 keys, and own about the same number', async () => {
  await repeatIfLate(cluster.nodes, async () => {
    const [owners = [], ...others] = await Promise.all(cluster.nodes.map(ownersAt))
    expect(others).toEqual([owners, owners])
    for (const { name } of cluster.nodes) {
      const share = owners.filter((owner) => owner === name).length / owners.length
      expect(Math.abs(3 * share - 1)).toBeLessThan(0.15)
    }
  })
})
