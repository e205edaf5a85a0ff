import { createHash } from 'node:crypto'
import type { NodeDescription } from '../../../cluster/message.ts'
import { ringPointsOf } from '../../../cluster/ring/ring-points.ts'
import { FORGET_AFTER_MS } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { ClusterSettings } from '../../base/options/cluster-settings.ts'
import { currentRelease } from '../../base/release.ts'
import { createRuleHasher, hashHex, type KeyHash } from '../../core/limiter/key-hash.ts'

/** What a node says about itself to its peers. `rules`: the version of its rules. */
export function describeNode(
  rules: string,
  { copies = 'auto', forgetAfterMs = FORGET_AFTER_MS, region, zone, capacity = 1 }: ClusterSettings,
  gossip: Pick<NodeDescription, 'gossipIntervalMs' | 'fanout'>,
  hashKey: KeyHash,
): NodeDescription {
  return {
    rules,
    ...gossip,
    copies: String(copies),
    forgetAfterMs,
    region,
    zone,
    capacity,
    release: currentRelease(),
    keyPlacement: keyPlacementFingerprint(hashKey),
  }
}

/**
 * Fingerprint of everything that determines the owner of a key: the hash and its key, and the
 * points of a member on the ring. It is computed from samples, so a changed algorithm changes it
 * without any further step. Nodes with different fingerprints would enforce every limit twice.
 */
export function keyPlacementFingerprint(hashKey: KeyHash): string {
  const hash = createHash('sha256')
  hash.update(hashHex(createRuleHasher(hashKey, 'sample rule').hash('sample key')))
  hash.update(ringPointsOf('sample member' as NodeId).join())
  return hash.digest('hex').slice(0, 16)
}
