import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { afterEach, expect, test, vi } from 'vitest'
import { slowHeartbeatUnless } from '../../../cluster/libp2p/gossipsub.ts'
import { OVERLAY_REST_MS, RESTS_PER_HEARTBEAT } from '../../../cluster/libp2p/resource-limits.ts'
import { createIdentity } from '../../../cluster/libp2p/security/identity.ts'
import { HostilePeers } from '../../support/network/hostile-peer.ts'

const peers = new HostilePeers()
afterEach(async () => {
  vi.useRealTimers()
  await peers.stopAll()
})

test('gossipsub has few heartbeats while no broadcasts are needed, and all of them soon afterwards', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] })
  const gossip = (await peers.start(await createIdentity())).services.pubsub as GossipSub
  const intervalMs = gossip.opts.heartbeatInterval
  let isNeeded = false
  slowHeartbeatUnless(gossip, () => isNeeded)
  let heartbeats = 0
  gossip.addEventListener('gossipsub:heartbeat', () => heartbeats++)

  await vi.advanceTimersByTimeAsync(2.5 * RESTS_PER_HEARTBEAT * OVERLAY_REST_MS)
  expect(heartbeats).toBe(2)

  isNeeded = true
  await vi.advanceTimersByTimeAsync(2 * OVERLAY_REST_MS)
  heartbeats = 0
  await vi.advanceTimersByTimeAsync(10 * intervalMs)
  expect(heartbeats).toBe(10)
})
