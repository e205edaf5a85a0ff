import { expect, test } from 'vitest'
import { outputOf } from '../../cli/command-output.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import {
  Customers,
  eventsOf,
  expectRefused,
  HASHED_LIMITS,
  hasNoLinks,
  keepSecret,
  QUOTA_RULES,
  STEPS,
  weir,
} from '../../support/processes/key-change.ts'
import { endNode, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'

/** Fourteen nodes start one after the other, and each wait has its own deadline. */
const TIMEOUT_MS = 14 * PATIENCE_MS

test(
  'nodes without disks are replaced for each step, and keep all counts',
  async () => {
    const cluster = await emptyCluster(QUOTA_RULES)
    const oldSecret = keepSecret(cluster, 'old.key')
    const launch = async (name: string, seed: RealNode | undefined, secret: readonly string[]) => {
      const node = await cluster.launch(name, seed?.peer, [...HASHED_LIMITS, ...secret])
      await within(PATIENCE_MS, async () => (await fetch(`${node.url}/readyz`)).ok)
      return node
    }
    const first = await launch('n1', undefined, oldSecret)
    await Promise.all(['n2', 'n3'].map((name) => launch(name, first, oldSecret)))
    await cluster.settled(3)
    const customers = await Customers.start(cluster.live)

    for (const step of STEPS) {
      await weir('keyring', step, cluster.secretFile)
      // Running nodes do not see this copy.
      const secret = keepSecret(cluster, `${step}.key`)
      // The old key is still accepted, so this node becomes a member.
      const seed = customers.nodes[0]
      const holder = step === 'remove' ? await launch('holder', seed, oldSecret) : undefined
      if (holder !== undefined) await cluster.settled(4)
      for (const [at, old] of customers.nodes.entries()) {
        const next = await launch(`${step}-${at}`, old, secret)
        if (holder === undefined) await cluster.settled(4)
        customers.nodes = [...customers.nodes, next]
        await customers.avoid(old)
        expect(await endNode(old, 'SIGTERM')).toBe(0)
      }
      const admin = ['--admin', customers.nodes[0]?.admin ?? '']
      if (holder !== undefined) {
        await within(PATIENCE_MS, () => hasNoLinks(holder))
        await endNode(holder, 'SIGKILL')
        const forget = () => outputOf('cluster', 'forget', 'holder', ...admin)
        await expect.poll(forget, { interval: 250 }).toContain('ok')
      }
      await weir('keyring', 'wait', cluster.secretFile, ...admin)
      await customers.reserve()
    }

    await expectRefused(cluster, customers.nodes[0] as RealNode, oldSecret)
    await customers.expectExact()
    expect(cluster.nodes.flatMap((node) => eventsOf(node, 'keyring_changed'))).toEqual([])
  },
  TIMEOUT_MS,
)
