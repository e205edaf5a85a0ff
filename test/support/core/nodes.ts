import type { MemberRecord, MemberState } from '../../../cluster/message.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import type { CoreNodeOptions } from '../../../src/core/node/node-options.ts'

export const n1 = 'n1' as NodeId
export const n2 = 'n2' as NodeId
export const n3 = 'n3' as NodeId
export const n4 = 'n4' as NodeId
export const n5 = 'n5' as NodeId

/** A member without addresses, in its first incarnation, with its id as its name. */
export function memberRecord(
  id: string,
  state: MemberState = 'active',
  changes: Partial<MemberRecord> = {},
): MemberRecord {
  const record = { id: id as NodeId, name: id, incarnation: 1, refutation: 0, addresses: [] }
  return { ...record, state, ...changes }
}

/** The options of a node that starts without other nodes. */
export function nodeOptions(
  rules: readonly Rule[],
  changes: Partial<CoreNodeOptions> = {},
): CoreNodeOptions {
  return {
    self: memberRecord('n1', 'joining'),
    rules,
    hashKey: { hi: 1, lo: 2 },
    keysMax: 1_000,
    gossipIntervalMs: 500,
    forwardTimeoutMs: 150,
    joinsCluster: false,
    ...changes,
  }
}
