import { expect, test } from 'vitest'
import { checkAll, startRollout } from '../../support/limits/rollouts.ts'
import { PATIENT_FORWARDS, repeatIfLate } from '../../support/processes/late-owners.ts'
import { within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'
import { reloadAll } from './rule-changes.ts'

const PLAIN = `version: 1
rules:
  - { name: per-user, limits: [{ rate: 20/30d }] }
`
const TIERED = `version: 1
tiers:
  free: { limits: [{ rate: 20/30d }] }
rules:
  - { name: per-user, tier: '{descriptor.plan}', tier_default: free }
`
const COST = 4
/** So many that a rollout has some of them in its tenth. */
const keysOf = (prefix: string) => Array.from({ length: 200 }, (_, at) => `${prefix}-${at}`)

// The entry of a rollout says in which counter its keys are. Both releases must read it alike.
test.for(['the previous release', 'this build'])(
  'a rollout that %s has started gives each limit once after its rule gains tiers',
  { timeout: 600_000 },
  async (starter, { skip }) => {
    const missing = releaseMissing()
    skip(missing !== undefined, missing)
    const cluster = await emptyCluster(PLAIN)
    const old = await cluster.launch('n1', [], PATIENT_FORWARDS, releasedCommand())
    const current = await cluster.launch('n2', old.peer, PATIENT_FORWARDS)
    await cluster.settled(2)
    await startRollout(starter === 'this build' ? current : old, { limits: [{ rate: '24/30d' }] })
    for (const node of cluster.nodes)
      await within(DEADLINE_MS, async () => (await checkAll(node, 0)).limit.includes(24))
    await reloadAll(cluster, TIERED)

    await repeatIfLate(cluster.nodes, async (attempt) => {
      const keys = keysOf(`user-${attempt}`)
      const admitted = keys.map(() => 0)
      for (let round = 0; round < 8; round++) {
        for (const node of cluster.nodes) {
          const { allowed } = await checkAll(node, COST, keys)
          for (const [at, tokens] of admitted.entries())
            admitted[at] = tokens + (allowed[at] ? COST : 0)
        }
      }
      expect(new Set(admitted)).toEqual(new Set([20, 24]))
      for (const node of cluster.nodes)
        expect((await checkAll(node, 0, keys)).limit).toEqual(admitted)
    })
    expect(complaintsOf(cluster.nodes)).toEqual([])
  },
)
