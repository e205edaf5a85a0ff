import { describe, expect, it } from 'vitest'
import { MEMBERS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord, n2, n3 } from '../../support/core/nodes.ts'
import { NOW_MS, tableOf } from './member-table.ts'

// Rumours from other members are accepted only if they can be true.

describe('a rumour from a hostile or confused member', () => {
  it('with an incarnation in the future is ignored', () => {
    const table = tableOf(memberRecord('n2'))
    const incarnation = Number.MAX_SAFE_INTEGER
    expect(table.merge(memberRecord('n2', 'dead', { incarnation }), NOW_MS)).toBe(false)
    expect(table.record(n2)?.state).toBe('active')
  })

  it('that a linked and heard member is dead makes it suspect, and moves no keys', () => {
    const table = tableOf(memberRecord('n2'), memberRecord('n3'))
    for (const id of [n2, n3]) table.onLinkUp(id, NOW_MS)
    const { view } = table.placement
    // n3 was on the other side of a partition, and gossips this when it returns.
    expect(table.merge(memberRecord('n2', 'dead'), NOW_MS + 700)).toBe(true)
    expect(table.record(n2)?.state).toBe('suspect')
    expect(table.placement.view).toBe(view)
    table.recordContact(n2, NOW_MS + 800)
    expect(table.record(n2)?.state).toBe('active')
  })

  it('that a member is dead is accepted if it is silent here, too, or not linked', () => {
    const table = tableOf(memberRecord('n2'), memberRecord('n3'))
    table.onLinkUp(n2, NOW_MS)
    table.merge(memberRecord('n2', 'dead'), NOW_MS + 800)
    expect(table.record(n2)?.state).toBe('dead')
    table.merge(memberRecord('n3', 'dead'), NOW_MS)
    expect(table.record(n3)?.state).toBe('dead')
  })

  it('does not keep a joining node out: the members gone longest are forgotten first', () => {
    const table = tableOf()
    for (let index = 0; index < MEMBERS_MAX - 1; index++) {
      table.merge(memberRecord(`g${index}`), NOW_MS + index)
      table.onConnectionRefused(`g${index}` as NodeId, NOW_MS + index)
    }
    expect(table.merge(memberRecord('honest', 'joining'), NOW_MS + MEMBERS_MAX)).toBe(true)
    expect(table.record('g0' as NodeId)).toBeUndefined()
    expect(table.record('g1' as NodeId)).toBeDefined()
  })
})

describe('a refused connection to a member that another node still hears', () => {
  it('does not confirm its death', () => {
    const table = tableOf(memberRecord('n2'))
    table.onLinkUp(n2, NOW_MS)
    table.onLinkDown(n2, NOW_MS + 10)
    table.recordContact(n2, NOW_MS + 1_000)
    table.onConnectionRefused(n2, NOW_MS + 1_100)
    expect(table.record(n2)?.state).toBe('active')
  })

  it('is forgotten when the member refutes its death', () => {
    const table = tableOf(memberRecord('n2'))
    table.onConnectionRefused(n2, NOW_MS)
    expect(table.possiblyAlive().has(n2)).toBe(false)
    table.merge(memberRecord('n2', 'active', { refutation: 1 }), NOW_MS)
    expect(table.possiblyAlive().has(n2)).toBe(true)
  })
})
