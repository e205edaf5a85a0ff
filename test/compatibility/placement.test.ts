import { createHash } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { keyHashOf, ringPoints, SampleRing } from './frozen.ts'
import { RELEASES, releasesSince, samplesOf } from './samples.ts'
import { CAPACITIES, KEYS, PREFERENCE_COUNT, RING_SIZES } from './scenario.ts'

// Two nodes that place a key differently both decide it, which doubles its limit.

describe.each(RELEASES)('as in release %s', (release) => {
  const { salts, keyHashes, peers, ringPointDigests, positions, rings } = samplesOf(release)
  const bytes = Buffer.from(positions, 'hex')
  const keys = Array.from({ length: bytes.length / 4 }, (_, at) => bytes.readUInt32BE(4 * at))

  test('every key has its hash under each salt', () => {
    const hashes = KEYS.map(([rule, key]) => {
      return [rule, key, ...salts.map((salt) => keyHashOf(salt, rule, key))]
    })
    expect(hashes).toEqual(keyHashes)
  })

  const { ringsWithCapacities } = samplesOf(release)
  const rows = [
    ...rings.map((ring) => [ring[0], undefined, ring] as const),
    ...ringsWithCapacities.map((ring) => [ring[0], CAPACITIES, ring] as const),
  ]

  test('there are rings of all sizes', () => {
    expect(rings.map(([size]) => size)).toEqual(RING_SIZES)
    const hasCapacities = releasesSince('0.3.0').includes(release)
    expect(ringsWithCapacities.map(([size]) => size)).toEqual(hasCapacities ? RING_SIZES : [])
    expect(keys).toHaveLength(300)
  })

  test('each member has its points on the ring', () => {
    const digests = peers.map((peer) => {
      return createHash('sha256').update(ringPoints(peer).join()).digest('hex').slice(0, 16)
    })
    expect(digests).toEqual(ringPointDigests)
  })

  test.each(rows)(
    'a ring of %i members with the capacities %j gives each key its owner and successors',
    (size, capacities, [, view, lists]) => {
      const ring = new SampleRing(peers.slice(0, size), capacities)
      const indices = Buffer.from(lists, 'hex')
      const length = Math.min(size, PREFERENCE_COUNT)
      expect(indices).toHaveLength(length * keys.length)
      const moved = keys.filter((key, at) => {
        const expected = [...indices.subarray(at * length, (at + 1) * length)].map(
          (it) => peers[it],
        )
        const list = ring.preferenceList(key, PREFERENCE_COUNT)
        return ring.owner(key) !== expected[0] || list.join() !== expected.join()
      })
      expect(moved).toEqual([])
      expect(ring.view).toBe(view)
    },
  )
})
