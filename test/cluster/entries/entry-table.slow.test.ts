import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { EntryTable } from '../../../cluster/entries/entry-table.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { entryId, entryWrite } from '../../support/core/entries.ts'
import { LwwMapLattice, type Write } from '../../support/core/lww-map.ts'
import { propertyRuns } from '../../support/property-runs.ts'

const lattice = new LwwMapLattice<string>((a, b) => (a < b ? -1 : a > b ? 1 : 0))

/** Few ids, stamps and values, so that writes often meet. Some ids share a bucket. */
const write: fc.Arbitrary<EntryWrite> = fc
  .record({
    id: fc.constantFrom('aaaaaaaaaaaaaaaa', 'aaaaaaaaaaaaaaab', 'aaaZ-_0123456789', entryId(1)),
    value: fc.option(fc.constantFrom('x', 'y', 'z'), { nil: null }),
    wallMs: fc.integer({ min: 1, max: 3 }),
    logical: fc.integer({ min: 0, max: 1 }),
    node: fc.constantFrom('a', 'b'),
  })
  .map(({ id, value, wallMs, logical, node }) => entryWrite({ id, value, wallMs, logical, node }))

function tableOf(writes: readonly EntryWrite[]): EntryTable {
  const table = new EntryTable()
  for (const one of writes) table.merge(one)
  return table
}

describe('an entry table', () => {
  it('keeps the same writes as the last-writer-wins map, and digests that depend on nothing else', async () => {
    await fc.assert(
      fc.property(fc.array(write, { maxLength: 30 }), (writes) => {
        const table = tableOf(writes)
        let map = lattice.bottom()
        for (const { id, value, stamp } of writes) {
          const one: Write<string> =
            value === null ? { type: 'delete', stamp } : { type: 'set', stamp, value }
          map = lattice.merge(map, new Map([[id, one]]))
        }
        const expected = [...map].sort(([a], [b]) => (a < b ? -1 : 1))
        const actual = [...table.writes()].map(({ id, value, stamp }) => [
          id,
          value === null ? { type: 'delete', stamp } : { type: 'set', stamp, value },
        ])
        expect(actual).toEqual(expected)
        expect(table.size).toBe(expected.filter(([, { type }]) => type === 'set').length)
        expect(tableOf([...writes].reverse()).digest).toEqual(table.digest)
        expect(tableOf([...table.writes()]).digest).toEqual(table.digest)
      }),
      { numRuns: propertyRuns(2_000) },
    )
  })

  it('finds one difference among many entries through the digests', () => {
    const writes = Array.from({ length: 5_000 }, (_, index) => entryWrite({ id: entryId(index) }))
    const [a, b] = [tableOf(writes), tableOf(writes)]
    const changed = entryWrite({ id: entryId(42), value: 'new', wallMs: 9 })
    b.merge(changed)
    let prefix = ''
    while (prefix.length < 3) {
      const [ours, theirs] = [a.childDigests(prefix), b.childDigests(prefix)]
      const differing = ours.flatMap((word, at) => (word === theirs[at] ? [] : [at >> 1]))
      expect(new Set(differing).size).toBe(1)
      prefix = changed.id.slice(0, prefix.length + 1)
    }
    expect([...b.writes(prefix)].map(({ id }) => id)).toContain(changed.id)
  })

  it('lists in the order of the ids, from any id on, and counts by prefix', () => {
    const ids = Array.from({ length: 3_000 }, (_, index) => entryId(index)).sort()
    const table = tableOf(ids.map((id) => entryWrite({ id })))
    expect([...table.writes()].map(({ id }) => id)).toEqual(ids)
    const from = ids[1_234] as string
    expect([...table.writes('', from)].map(({ id }) => id)).toEqual(ids.slice(1_235))
    const prefix = from.slice(0, 2)
    const expected = ids.filter((id) => id.startsWith(prefix))
    expect([...table.writes(prefix)].map(({ id }) => id)).toEqual(expected)
    expect(table.count(prefix)).toBe(expected.length)
    expect(table.count('')).toBe(ids.length)
  })

  it('keeps tombstones until they expire, and then reuses their rows', () => {
    const table = tableOf([
      entryWrite({ id: entryId(1), value: null, wallMs: 100 }),
      entryWrite({ id: entryId(2), value: null, wallMs: 200 }),
      entryWrite({ id: entryId(3), value: 'set', wallMs: 100 }),
    ])
    const { digest } = tableOf([
      entryWrite({ id: entryId(2), value: null, wallMs: 200 }),
      entryWrite({ id: entryId(3), value: 'set', wallMs: 100 }),
    ])
    for (let part = 0; part < 4_096; part++) table.removeExpired(150)
    expect([...table.writes()].map(({ id }) => id).sort()).toEqual([entryId(2), entryId(3)].sort())
    expect(table.digest).toEqual(digest)
    table.merge(entryWrite({ id: entryId(4), node: 'c' }))
    expect(table.get(entryId(4))?.stamp.node).toBe('c' as NodeId)
    expect(table.rows).toBe(3)
  })

  it('keeps everything about a write', () => {
    const replaces = entryWrite({ wallMs: 1, logical: 7, node: 'z' }).stamp
    const one = { ...entryWrite({ id: entryId(1) }), author: 'ops', reason: 'why', replaces }
    expect(tableOf([one]).get(entryId(1))).toEqual(one)
  })
})
