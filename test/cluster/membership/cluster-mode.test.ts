import { expect, test } from 'vitest'
import { ClusterMode } from '../../../cluster/membership/cluster-mode.ts'

test('a node with a small ring may lack counts if a peer replicates only some keys', () => {
  const mode = new ClusterMode()
  mode.setNodes(8)
  mode.tick(8, 'active', 1_000)
  expect(mode.wasPartialSince(0)).toBe(false)
  mode.onPartialPeer(2_000)
  expect([0, 2_000].map((sinceMs) => mode.wasPartialSince(sinceMs))).toEqual([true, false])
})
