import { expect, test } from 'vitest'
import { RoundRecipients } from '../../../cluster/gossip/round-recipients.ts'
import { turnMsMax } from '../../../cluster/timing.ts'
import { memberRecord, n2, n3, n4 } from '../../support/core/nodes.ts'
import { GOSSIP_MS, NOW_MS, tableOf } from '../membership/member-table.ts'

function createRounds() {
  const membership = tableOf(memberRecord(n2), memberRecord(n3))
  for (const id of [n2, n3]) membership.onLinkUp(id, NOW_MS)
  const recipients = new RoundRecipients(membership)
  /** Starts a round that serves no peer. Returns true if it skips the keys that wait for n2. */
  const goOnWaiting = (nowMs: number) => {
    membership.recordContact(n2, nowMs)
    recipients.startRound([])
    return recipients.defers(n2, undefined, nowMs)
  }
  return { membership, goOnWaiting }
}

const SETTLED_MS = NOW_MS + turnMsMax(GOSSIP_MS, 3) + 1

test('after a change of the ring, several rounds look at the keys that wait', () => {
  const { goOnWaiting } = createRounds()
  const timesMs = [NOW_MS, NOW_MS + GOSSIP_MS, SETTLED_MS]
  expect(timesMs.map(goOnWaiting)).toEqual([false, false, true])
})

test('each round looks at them while a node joins', () => {
  const { membership, goOnWaiting } = createRounds()
  membership.merge(memberRecord(n4, 'joining'), SETTLED_MS)
  membership.onLinkUp(n4, SETTLED_MS)
  expect(goOnWaiting(SETTLED_MS)).toBe(false)
})
