import { expect, test } from 'vitest'
import * as frozen from './frozen.ts'

// A receiver refuses frames with more than this. So no later release may send more to its peers.

test.each([
  ['bytes of a frame', frozen.FRAME_BYTES_MAX, 65_536],
  ['bytes of a gossipsub message', frozen.GOSSIP_RPC_BYTES_MAX, 4_194_304],
  ['bytes of a node id', frozen.NODE_ID_BYTES_MAX, 64],
  ['bytes of a node name', frozen.NODE_NAME_BYTES_MAX, 64],
  ['bytes of a rule name', frozen.RULE_NAME_BYTES_MAX, 64],
  ['bytes of a rules version', frozen.RULES_VERSION_BYTES_MAX, 64],
  ['bytes of an address', frozen.ADDRESS_BYTES_MAX, 256],
  ['addresses of a member', frozen.MEMBER_ADDRESSES_MAX, 8],
  ['refutations of an incarnation', frozen.REFUTATION_MAX, 4_294_967_295],
  ['members in a frame', frozen.FRAME_MEMBERS_MAX, 24],
  ['actors in a frame', frozen.FRAME_ACTORS_MAX, 64],
  ['checks in a frame', frozen.FRAME_CHECKS_MAX, 512],
  ['digests in a frame', frozen.FRAME_DIGESTS_MAX, 48],
  ['rules in a message', frozen.MESSAGE_RULES_MAX, 64],
  ['limits of a rule', frozen.RULE_LIMITS_MAX, 8],
  ['numbers in a block of counts', frozen.COUNT_NUMBERS_MAX, 5_000],
  ['numbers in a block of levels', frozen.LEVEL_NUMBERS_MAX, 4_000],
  ['tokens of a check', frozen.COST_MAX, 4_294_967_295],
  ['hops of a check', frozen.HOPS_MAX, 2],
  ['tokens of a lease', frozen.LEASE_TOKENS_MAX, 65_535],
  ['milliseconds of a lease', frozen.LEASE_MS, 100],
  ['bytes of a snapshot', frozen.SNAPSHOT_BYTES_MAX, 2_147_483_648],
])('the maximum of %s stays the same', (_, maximum, released) => {
  expect(maximum).toBe(released)
})
