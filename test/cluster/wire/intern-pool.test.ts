import { describe, expect, it } from 'vitest'
import type { MemberRecord } from '../../../cluster/message.ts'
import { decodeMessage, encodeMessage } from '../../../cluster/wire/message-codec.ts'
import { MEMBERS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { Actor, NodeId } from '../../../crdt/node-id.ts'
import { memberRecord } from '../../support/core/nodes.ts'

function recordOf(id: string, changes: Partial<MemberRecord> = {}): MemberRecord {
  return memberRecord(id, 'active', { addresses: [`memory:${id}`], ...changes })
}

/** The result of decoding this record of a member. */
function read(record: MemberRecord): MemberRecord {
  const decoded = decodeMessage(
    encodeMessage({ type: 'membership-sync', view: 1, members: [record] }),
  )
  if (decoded.type !== 'message' || decoded.message.type !== 'membership-sync')
    throw new Error('unread')
  return decoded.message.members[0] as MemberRecord
}

function readActor(actor: Actor): Actor {
  const counts = { actors: [actor], blocks: [] }
  const decoded = decodeMessage(encodeMessage({ type: 'reply', view: 1, decisions: [], counts }))
  if (decoded.type !== 'message' || decoded.message.type !== 'reply') throw new Error('unread')
  return decoded.message.counts.actors[0] as Actor
}

describe('the intern pool', () => {
  it('shares equal member records', () => {
    expect(read(recordOf('again'))).toBe(read(recordOf('again')))
  })

  it.each([
    ['state', { state: 'suspect' }],
    ['incarnation', { incarnation: 2 }],
    ['refutation', { refutation: 1 }],
    ['name', { name: 'other' }],
    ['addresses', { addresses: ['memory:other'] }],
    ['number of addresses', { addresses: ['memory:changing', 'memory:other'] }],
  ] as const)('does not share records that differ in %s', (_, changes) => {
    read(recordOf('changing'))
    expect(read(recordOf('changing', changes))).toEqual(recordOf('changing', changes))
  })

  it('shares equal actors, but not different incarnations', () => {
    const actor = { node: 'actor' as NodeId, incarnation: 1 }
    expect(readActor(actor)).toBe(readActor(actor))
    expect(readActor({ ...actor, incarnation: 2 })).toEqual({ ...actor, incarnation: 2 })
  })

  it('is cleared when it contains more members than a node keeps track of', () => {
    const first = read(recordOf('first'))
    for (let index = 0; index < MEMBERS_MAX; index++) read(recordOf(`stranger ${index}`))
    expect(read(recordOf('first'))).not.toBe(first)
  })
})
