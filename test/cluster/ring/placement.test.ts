import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../../cluster/random.ts'
import { Placement } from '../../../cluster/ring/placement.ts'
import { VIRTUAL_NODES } from '../../../cluster/ring/ring-points.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { propertyRuns } from '../../support/property-runs.ts'
import { sampled } from '../../support/quick-sample.ts'

const KEYS = 10_000

const idSets: Readonly<Record<string, (index: number) => string>> = {
  'short names': (index) => `n${index + 1}`,
  'peer ids': (index) => `12D3KooW${createHash('sha256').update(`${index}`).digest('base64url')}`,
  addresses: (index) => `10.0.${index}.17:4001`,
  'host names': (index) => `weir-${index}.weir.default.svc.cluster.local`,
}

function members(count: number, idAt: (index: number) => string): NodeId[] {
  return Array.from({ length: count }, (_, index) => idAt(index) as NodeId)
}

function hashes(seed: number, count = KEYS): number[] {
  const random = seededRandom(seed)
  return Array.from({ length: count }, () => random.nextInt(2 ** 32))
}

/** A reference implementation of the ring: four little-endian words of each digest are points. */
function referencePreference(ids: readonly NodeId[], hash: number): NodeId[] {
  const points = ids.flatMap((id) =>
    Array.from({ length: VIRTUAL_NODES }, (_, vnode) => {
      const digest = createHash('md5').update(`@${id}-${vnode}`).digest()
      return [0, 4, 8, 12].map((at) => ({ id, position: digest.readUInt32LE(at) }))
    }).flat(),
  )
  points.sort((a, b) => a.position - b.position || (a.id < b.id ? -1 : 1))
  const after = points.filter(({ position }) => position >= hash)
  return [...new Set([...after, ...points].map(({ id }) => id))]
}

const nodeIds = fc.uniqueArray(
  fc.oneof(
    fc.string({ unit: 'grapheme', minLength: 1, maxLength: 8 }),
    fc.constantFrom('__proto__', 'constructor', 'toString', '0', '1', '42', 'a:1', 'b:weight'),
  ),
  { minLength: 1, maxLength: 8 },
) as fc.Arbitrary<string[]> as fc.Arbitrary<NodeId[]>
const anyHash = fc.oneof(fc.integer({ min: 0, max: 0xffff_ffff }), fc.constantFrom(0, 0xffff_ffff))

describe('a placement', () => {
  it.each<[string[], number, string[]]>([
    // members, hash, preference list
    [['n1'], 0, ['n1']],
    [['n1', 'n2', 'n3'], 0, ['n1', 'n3', 'n2']],
    [['n1', 'n2', 'n3'], 305419896, ['n2', 'n1', 'n3']],
    [['n1', 'n2', 'n3'], 4294967295, ['n1', 'n3', 'n2']],
    [['n1', 'n2', 'n3', 'n4', 'n5'], 1234567890, ['n3', 'n5', 'n2', 'n4', 'n1']],
    [['__proto__', 'a', '42'], 3735928559, ['a', '__proto__', '42']],
    [['ü', '😀'], 2147483648, ['😀', 'ü']],
  ])('of %j places the key %d on %j, in this and every later version', (ids, hash, expected) => {
    expect(new Placement(ids as NodeId[]).preferenceList(hash, 9)).toEqual(expected)
    expect(new Placement(ids as NodeId[]).owner(hash)).toBe(expected[0])
  })

  it('matches the reference implementation, whichever ring was computed before', async () => {
    const sets = fc.array(nodeIds, { minLength: 1, maxLength: 4 })
    const property = fc.property(sets, fc.array(anyHash, { maxLength: 10 }), (members, keys) => {
      for (const ids of members) {
        const placement = new Placement(ids)
        for (const hash of keys) {
          const expected = referencePreference(ids, hash)
          expect(placement.preferenceList(hash, ids.length)).toEqual(expected)
          expect(placement.owner(hash)).toBe(expected[0])
        }
      }
    })
    await fc.assert(property, { numRuns: propertyRuns(30) })
  })

  it('does not depend on the order or repetition of its members', async () => {
    const property = fc.property(nodeIds, anyHash, (ids, hash) => {
      const first = new Placement(ids)
      const other = new Placement([...ids].reverse().flatMap((id) => [id, id]))
      expect(other.view).toBe(first.view)
      expect(other.members).toEqual(first.members)
      expect(other.preferenceList(hash, 9)).toEqual(first.preferenceList(hash, 9))
    })
    await fc.assert(property, { numRuns: propertyRuns(30) })
  })

  it('lists distinct members, the owner first, and at most as many as there are', async () => {
    const property = fc.property(nodeIds, anyHash, fc.nat(12), (ids, hash, count) => {
      const placement = new Placement(ids)
      const list = placement.preferenceList(hash, count)
      expect(list).toHaveLength(Math.min(count, ids.length))
      expect(new Set(list).size).toBe(list.length)
      expect(list.every((id) => placement.has(id))).toBe(true)
      if (count > 0) expect(list[0]).toBe(placement.owner(hash))
    })
    await fc.assert(property, { numRuns: propertyRuns(30) })
  })

  it('without members has no owners', () => {
    const emptyPlacement = new Placement([])
    expect(emptyPlacement.view).toBe(0)
    expect(emptyPlacement.owner(7)).toBeUndefined()
    expect(emptyPlacement.preferenceList(7, 3)).toEqual([])
  })

  it('has another view for other members', () => {
    const views = [['n1'], ['n2'], ['n1', 'n2'], ['n1', 'n2', 'n3'], ['n1n2']].map(
      (ids) => new Placement(ids as NodeId[]).view,
    )
    expect(new Set(views).size).toBe(views.length)
    expect(views).not.toContain(0)
  })

  it('treats names of object properties as ordinary ids, and modifies no prototypes', () => {
    const specialNames = ['__proto__', 'constructor', 'hasOwnProperty', 'valueOf'] as NodeId[]
    const placement = new Placement(specialNames)
    const owners = new Set(hashes(1, 1_000).map((hash) => placement.owner(hash)))
    expect([...owners].sort()).toEqual([...specialNames].sort())
    expect(Object.keys(Object.prototype)).toEqual([])
    expect(({} as { vnodes?: unknown }).vnodes).toBeUndefined()
  })
})

describe.each(sampled(Object.entries(idSets)))('keys on nodes with %s', (_, idAt) => {
  it.each([3, 5, 10])('are distributed evenly within 15 %% over %d nodes', (count) => {
    const placement = new Placement(members(count, idAt))
    const keyCounts = new Map<NodeId, number>()
    for (const hash of hashes(count)) {
      const owner = placement.owner(hash) as NodeId
      keyCounts.set(owner, (keyCounts.get(owner) ?? 0) + 1)
    }
    for (const id of placement.members) {
      expect(((keyCounts.get(id) ?? 0) * count) / KEYS).toBeGreaterThan(0.85)
      expect(((keyCounts.get(id) ?? 0) * count) / KEYS).toBeLessThan(1.15)
    }
  })

  it.each([2, 5, 9, 48])(
    'move only to the node that joins %d others, and a fair share of them',
    (count) => {
      const before = new Placement(members(count, idAt))
      const after = new Placement(members(count + 1, idAt))
      const joined = idAt(count)
      const moved = hashes(count).filter((hash) => before.owner(hash) !== after.owner(hash))
      expect(moved.every((hash) => after.owner(hash) === joined)).toBe(true)
      expect((moved.length * (count + 1)) / KEYS).toBeGreaterThan(0.75)
      expect((moved.length * (count + 1)) / KEYS).toBeLessThan(1.25)
    },
  )

  it('move from a leaving node to the next in the preference list, and no others move', () => {
    const all = members(5, idAt)
    const [left] = all
    const before = new Placement(all)
    const after = new Placement(all.slice(1))
    for (const hash of hashes(5, 2_000)) {
      const [owner, next] = before.preferenceList(hash, 2)
      expect(after.owner(hash)).toBe(owner === left ? next : owner)
    }
  })
})
