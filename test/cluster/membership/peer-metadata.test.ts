import { describe, expect, it } from 'vitest'
import { PeerMetadataTable } from '../../../cluster/membership/peer-metadata.ts'
import type { Message } from '../../../cluster/message.ts'
import { Outbox } from '../../../cluster/outbox.ts'
import { OLDEST_PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n2, n3 } from '../../support/core/nodes.ts'

const SETTINGS = { rules: 'abc', gossipIntervalMs: 500, fanout: 3 }

function takeSent(outbox: Outbox): [string, Message][] {
  return outbox
    .takeEffects()
    .messages.map((outbound) => [outbound.type === 'send' ? outbound.to : '*', outbound.message])
}

function linked(...peers: readonly NodeId[]) {
  return { linkedPeers: () => peers }
}

describe('the settings of a node', () => {
  it('are sent to each peer when its link opens, and to all when they change', () => {
    const outbox = new Outbox()
    const metadata = new PeerMetadataTable(SETTINGS, linked(n2, n3), outbox)
    metadata.onLinkUp(n2)
    expect(takeSent(outbox)).toEqual([['n2', { type: 'settings', ...SETTINGS }]])
    metadata.setRulesVersion('xyz')
    const changed = { type: 'settings', ...SETTINGS, rules: 'xyz' }
    expect(takeSent(outbox)).toEqual([
      ['n2', changed],
      ['n3', changed],
    ])
    metadata.onLinkUp(n3)
    expect(takeSent(outbox)).toEqual([['n3', changed]])
  })

  it('reach a linked peer that is no member yet when they change, unless it is refused', () => {
    const outbox = new Outbox()
    const metadata = new PeerMetadataTable(SETTINGS, linked(), outbox)
    for (const peer of [n2, n3]) metadata.setProtocolVersion(peer, OLDEST_PROTOCOL_VERSION)
    metadata.setDescription(n3, { ...SETTINGS, release: '0.7.0' })
    takeSent(outbox)
    const changed = { type: 'settings', ...SETTINGS, rules: 'xyz' }
    metadata.setRulesVersion('xyz')
    expect(takeSent(outbox)).toEqual([['n2', changed]])
    metadata.setDraining()
    expect(takeSent(outbox)).toEqual([['n2', { ...changed, isDraining: true }]])
    metadata.onLinkDown(n2)
    metadata.setRulesVersion('abc')
    expect(takeSent(outbox)).toEqual([])
  })

  it('are not sent if there are none', () => {
    const outbox = new Outbox()
    const metadata = new PeerMetadataTable(undefined, linked(n2), outbox)
    metadata.onLinkUp(n2)
    metadata.setRulesVersion('xyz')
    expect(takeSent(outbox)).toEqual([])
  })

  it('are stored as last received, until the peer is forgotten', () => {
    const metadata = new PeerMetadataTable(SETTINGS, linked(), new Outbox())
    expect(metadata.get(n2)).toBeUndefined()
    metadata.setView(n2, 7, 0)
    expect(metadata.get(n2)).toEqual({ view: 7, viewMs: 0 })
    metadata.setDescription(n2, SETTINGS)
    metadata.setView(n2, 8, 0)
    expect(metadata.get(n2)).toEqual({ view: 8, viewMs: 0, description: SETTINGS })
    metadata.forget(n2)
    expect(metadata.get(n2)).toBeUndefined()
  })
})

describe('a peer', () => {
  const own = { ...SETTINGS, keyPlacement: 'aaaa' }

  it('gets the oldest version of the protocol without a link', () => {
    const metadata = new PeerMetadataTable(own, linked(), new Outbox())
    expect(metadata.protocolVersion(n2)).toBe(OLDEST_PROTOCOL_VERSION)
    metadata.setProtocolVersion(n2, 9)
    expect(metadata.protocolVersion(n2)).toBe(9)
    metadata.onLinkDown(n2)
    expect(metadata.protocolVersion(n2)).toBe(OLDEST_PROTOCOL_VERSION)
  })

  it('whose release is too old keeps this node from joining while it is linked and active', () => {
    const metadata = new PeerMetadataTable(own, linked(), new Outbox())
    metadata.setProtocolVersion(n2, 2)
    metadata.setDescription(n2, { ...own, release: '0.7.0' })
    metadata.setState(n2, 'joining')
    expect(metadata.hasActiveOldPeer).toBe(false)
    metadata.setState(n2, 'active')
    expect(metadata.hasActiveOldPeer).toBe(true)
    metadata.onLinkDown(n2)
    expect(metadata.hasActiveOldPeer).toBe(false)
  })

  it.each([
    ['0.7.12', true],
    ['0.8.0', false],
    ['0.10.0', false],
    ['1.0.0-rc.1', false],
  ])('of release %s is too old: %s', (release, isTooOld) => {
    const metadata = new PeerMetadataTable(own, linked(), new Outbox())
    metadata.setDescription(n2, { ...own, release })
    expect(metadata.placesKeysDifferently(n2)).toBe(isTooOld)
  })

  it.each([
    ['0.9.0', '0.10.0'],
    ['0.9.0', '0.9.0'],
  ])('of release %s starts alone, and not a refused joiner of %s', (first, second) => {
    const mayStartAlone = (self: typeof own, other: typeof own) => {
      const metadata = new PeerMetadataTable(self, linked(), new Outbox())
      metadata.setDescription(n2, other)
      metadata.setState(n2, 'joining')
      return metadata.mayStartAlone
    }
    const a = { ...own, release: first }
    const b = { ...own, release: second, keyPlacement: 'bbbb' }
    expect([mayStartAlone(a, b), mayStartAlone(b, a)]).toEqual([true, false])
  })

  it('that places keys differently is reported once per link', () => {
    const outbox = new Outbox()
    const metadata = new PeerMetadataTable(own, linked(), outbox)
    metadata.setProtocolVersion(n2, 2)
    metadata.setDescription(n2, own)
    metadata.setDescription(n3, SETTINGS)
    expect([metadata.incompatiblePeers(), outbox.takeEffects().events]).toEqual([[], []])
    const other = { ...SETTINGS, keyPlacement: 'bbbb', release: '0.8.0' }
    metadata.setDescription(n2, other)
    metadata.setDescription(n2, { ...other, rules: 'changed' })
    expect(metadata.incompatiblePeers()).toEqual([n2])
    expect(outbox.takeEffects().events).toEqual([
      { type: 'peer_incompatible', peer: n2, release: '0.8.0' },
    ])
  })
})
