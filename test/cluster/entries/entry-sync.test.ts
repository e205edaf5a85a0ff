import { expect, it } from 'vitest'
import { EntrySync } from '../../../cluster/entries/entry-sync.ts'
import { EntryVersions } from '../../../cluster/entries/entry-versions.ts'
import {
  ENTRY_ANSWERS_PER_TICK,
  JOINER_ENTRY_REQUESTS_MAX,
} from '../../../cluster/entries/resource-limits.ts'
import { Outbox } from '../../../cluster/outbox.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { entryId, entryWrite } from '../../support/core/entries.ts'
import { memberRecord, n1, n2 } from '../../support/core/nodes.ts'

function answeringNode() {
  const versions = new EntryVersions()
  for (let number = 0; number < 1_000; number++) versions.merge(entryWrite({ id: entryId(number) }))
  const outbox = new Outbox()
  const sync = new EntrySync(versions, outbox, { self: memberRecord('n0') }, () => [])
  const ask = (peer: NodeId, prefix: string) =>
    sync.onRequest(peer, { type: 'entry-request', prefix, needsAll: true, afterId: '' })
  const answers = () => outbox.takeEffects().messages.map(({ message }) => message)
  return { sync, ask, answers }
}

it('distributes the answers to many requests over several ticks', () => {
  const { sync, ask, answers } = answeringNode()
  for (const prefix of 'abcdef') ask(n1, prefix)
  ask(n2, 'z')
  const prefixes = []
  for (let tick = 1; tick <= 4; tick++) {
    const taken = answers() as readonly { readonly prefix: string }[]
    expect(taken.length).toBeLessThanOrEqual(ENTRY_ANSWERS_PER_TICK)
    prefixes.push(...taken.map(({ prefix }) => prefix))
    sync.tick(tick)
  }
  expect(prefixes.join('')).toBe('abcdefz')
})

it('keeps only the last requests of a peer, and none of one that is gone', () => {
  const { sync, ask, answers } = answeringNode()
  const takeAll = () => {
    for (let tick = 0; tick < 100; tick++) sync.tick(tick)
    return answers()
  }
  for (let count = 0; count < 100; count++) ask(n1, 'a')
  expect(takeAll()).toHaveLength(ENTRY_ANSWERS_PER_TICK + JOINER_ENTRY_REQUESTS_MAX)
  for (const prefix of ['a', 'b', 'c', 'd', '']) ask(n1, prefix)
  expect(takeAll()).toHaveLength(ENTRY_ANSWERS_PER_TICK + 1)
  for (const prefix of 'abcd') ask(n1, prefix)
  sync.onLinkDown(n1, 1_000)
  expect(takeAll()).toHaveLength(ENTRY_ANSWERS_PER_TICK)
})
