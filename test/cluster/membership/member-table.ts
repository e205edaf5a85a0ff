import { Membership } from '../../../cluster/membership/membership.ts'
import type { MemberRecord } from '../../../cluster/message.ts'
import { memberRecord } from '../../support/core/nodes.ts'

export const GOSSIP_MS = 500
export const NOW_MS = 1_000_000

/** The table of n1, which is active and knows these other members. Their events are taken. */
export function tableOf(...others: readonly MemberRecord[]): Membership {
  const table = new Membership(memberRecord('n1'), GOSSIP_MS, NOW_MS)
  for (const record of others) table.merge(record, NOW_MS)
  table.takeEvents()
  return table
}
