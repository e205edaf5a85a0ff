import type { MemberRecord } from '../message.ts'
import type { ReplicaOptions } from '../replica-options.ts'
import { ClusterMode } from './cluster-mode.ts'
import { EvidenceRules } from './evidence/evidence-rules.ts'
import { Membership } from './membership.ts'

export function createMembership(
  self: MemberRecord,
  options: ReplicaOptions,
  nowMs: number,
): Membership {
  const { copies, description, gossipIntervalMs, forgetAfterMs } = options
  const hasRegions = description?.region !== undefined
  return new Membership(self, gossipIntervalMs, nowMs, {
    forgetAfterMs,
    mode: new ClusterMode({ copies, hasRegions }),
    evidenceRules: new EvidenceRules(options),
  })
}
