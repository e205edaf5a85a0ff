import type { NodeDescription } from '../../../../cluster/message.ts'
import { ALLOTMENT_MS } from '../../../../cluster/regions/resource-limits.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { Rule } from '../../../../src/core/limiter/policy.ts'
import { preferenceListOf } from '../../../cluster/owned-key.ts'
import { n1, n2, n3, n4 } from '../../../support/core/nodes.ts'
import { VirtualCluster } from '../../../support/core/virtual-cluster.ts'

export const DELAY_MS = 40

export function described(more: Partial<NodeDescription> = {}): NodeDescription {
  return { rules: 'equal', gossipIntervalMs: 500, fanout: 3, ...more }
}

/** `n1` and `n2` are in one region, `n3` and `n4` in another. Owners issue allotments already. */
export function regionalCluster(
  rule: Rule,
  replaced: Readonly<Record<string, NodeDescription>> = {},
  otherRules: readonly Rule[] = [],
): VirtualCluster {
  const [eu, us] = ['eu', 'us'].map((region) => described({ region, capacity: 1 }))
  const descriptions = { n1: eu, n2: eu, n3: us, n4: us, ...replaced } as typeof replaced
  const cluster = new VirtualCluster({ nodes: 4, rules: [rule, ...otherRules], descriptions })
  for (const near of [n1, n2]) {
    for (const far of [n3, n4]) {
      cluster.network.setDelay(near, far, { minMs: DELAY_MS, maxMs: DELAY_MS })
      cluster.network.setDelay(far, near, { minMs: DELAY_MS, maxMs: DELAY_MS })
    }
  }
  cluster.settle()
  cluster.advance(ALLOTMENT_MS)
  return cluster
}

/** A key of the rule `demo` whose preference list begins with `n1` and has `n3` before `n4`. */
export function keyOfFirst(cluster: VirtualCluster): string {
  for (let index = 0; ; index++) {
    const order = preferenceListOf(cluster, `key-${index}`)
    if (order[0] === n1 && order.indexOf(n3) < order.indexOf(n4)) return `key-${index}`
  }
}

/** Checks the key so often, one after the other. Returns how many checks are allowed. */
export function allowedOf(
  cluster: VirtualCluster,
  id: NodeId,
  key: string,
  checks: number,
): number {
  return Array.from({ length: checks }, () => cluster.check(id, { key })).filter(
    ({ allowed }) => allowed,
  ).length
}
