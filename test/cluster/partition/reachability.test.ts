import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { CONNECTION_REFUSED_DOUBT_MS, Membership } from '../../../cluster/membership/membership.ts'
import { FIRST_LINK_GRACE_MS } from '../../../cluster/membership/standing.ts'
import { MEMBER_STATES, type MemberRecord } from '../../../cluster/message.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { memberRecord } from '../../support/core/nodes.ts'

const GOSSIP_MS = 500
const START_MS = 1_000_000
const SELF = 'n0' as NodeId
const OTHERS = ['n1', 'n2', 'n3'] as NodeId[]

/** What is known of a member besides its record. */
interface LinkState {
  linked: boolean
  everLinked: boolean
  unlinkedSinceMs: number
  confirmedDead: boolean
}

/** A membership table, and a slow reference model of each member's link state. */
class ReachabilityModel {
  readonly table = new Membership(memberRecord(SELF), GOSSIP_MS, START_MS)
  readonly #linkStates = new Map<NodeId, LinkState>()
  readonly #links = new Set<NodeId>()

  merge(record: MemberRecord, nowMs: number): void {
    const before = this.table.record(record.id)
    if (!this.table.merge(record, nowMs)) return
    const linkState = this.#linkStates.get(record.id)
    const linked = this.#links.has(record.id)
    if (linkState === undefined) {
      const fresh = { linked, everLinked: linked, unlinkedSinceMs: nowMs, confirmedDead: false }
      this.#linkStates.set(record.id, fresh)
    } else if (record.refutation > (before?.refutation ?? 0)) linkState.confirmedDead = false
  }

  link(id: NodeId, nowMs: number): void {
    this.table.onLinkUp(id, nowMs)
    this.#links.add(id)
    const linkState = this.#linkStates.get(id)
    if (linkState !== undefined)
      Object.assign(linkState, { linked: true, everLinked: true, confirmedDead: false })
  }

  unlink(id: NodeId, nowMs: number): void {
    this.table.onLinkDown(id, nowMs)
    this.#links.delete(id)
    const linkState = this.#linkStates.get(id)
    if (linkState !== undefined) Object.assign(linkState, { linked: false, unlinkedSinceMs: nowMs })
  }

  refuse(id: NodeId, nowMs: number): void {
    const linkState = this.#linkStates.get(id)
    const state = this.table.record(id)?.state
    const heardMs = this.table.failureDetector.lastContactMs(id) ?? 0
    this.table.onConnectionRefused(id, nowMs)
    if (linkState === undefined || linkState.linked || state === 'left') return
    if (heardMs <= linkState.unlinkedSinceMs + CONNECTION_REFUSED_DOUBT_MS)
      linkState.confirmedDead = true
  }

  mayBeAlive(): NodeId[] {
    const alive = [...this.#linkStates].filter(([id, { confirmedDead }]) => {
      const state = this.table.record(id)?.state
      return !confirmedDead && state !== 'joining' && state !== 'left'
    })
    return [SELF, ...alive.map(([id]) => id)]
  }

  unreachable(nowMs: number): NodeId[] {
    return this.mayBeAlive().filter((id) => {
      const linkState = this.#linkStates.get(id)
      if (linkState === undefined) return false
      if (linkState.linked) return this.table.record(id)?.state !== 'active'
      return linkState.everLinked || nowMs - linkState.unlinkedSinceMs >= FIRST_LINK_GRACE_MS
    })
  }
}

const steps = fc.array(
  fc.record({
    afterMs: fc.constantFrom(0, 10, 300, 1_000, 2_000),
    id: fc.constantFrom(...OTHERS),
    action: fc.constantFrom('merge', 'link', 'unlink', 'refuse', 'hear', 'tick'),
    state: fc.constantFrom(...MEMBER_STATES),
    refutation: fc.nat(3),
  }),
  { maxLength: 40 },
)

test('the members that may be alive and those that are unreachable always match the reference model', async () => {
  await fc.assert(
    fc.property(steps, (list) => {
      const model = new ReachabilityModel()
      let nowMs = START_MS
      for (const { afterMs, id, action, state, refutation } of list) {
        nowMs += afterMs
        if (action === 'merge') model.merge(memberRecord(id, state, { refutation }), nowMs)
        else if (action === 'link') model.link(id, nowMs)
        else if (action === 'unlink') model.unlink(id, nowMs)
        else if (action === 'refuse') model.refuse(id, nowMs)
        else if (action === 'hear') model.table.recordContact(id, nowMs)
        else model.table.tick(nowMs)
        expect(new Set(model.table.possiblyAlive())).toEqual(new Set(model.mayBeAlive()))
        const unreachable = model.table.unreachable(nowMs)
        expect(new Set(unreachable.keys())).toEqual(new Set(model.unreachable(nowMs)))
        for (const sinceMs of unreachable.values()) expect(sinceMs).toBeLessThanOrEqual(nowMs)
      }
    }),
  )
})
