import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  ACTING,
  DIRTY,
  HEAD,
  KeyTable,
  NO_ROW,
} from '../../../../src/core/limiter/store/key-table.ts'
import { sampledRuns } from '../../../support/quick-sample.ts'

const ROWS_MAX = 12

/**
 * Few different words, so that keys share their low word and slots, and probes wrap around the end
 * of the index.
 */
const words = fc.constantFrom(0, 1, 2, 30, 31, 32, 63, 0xffff_ffff)
const keys = fc.record({ hi: fc.constantFrom(0, 1, 0xffff_ffff), lo: words })
const actors = fc.nat(4)

type Operation =
  | { readonly type: 'insert' | 'remove'; readonly key: Key }
  | { readonly type: 'chain'; readonly key: Key; readonly actor: number }
  | { readonly type: 'unchain'; readonly key: Key; readonly nth: number }

interface Key {
  readonly hi: number
  readonly lo: number
}

const operations: fc.Arbitrary<Operation> = fc.oneof(
  fc.record({ type: fc.constantFrom('insert' as const, 'remove' as const), key: keys }),
  fc.record({ type: fc.constant('chain' as const), key: keys, actor: actors }),
  fc.record({ type: fc.constant('unchain' as const), key: keys, nth: fc.nat(4) }),
)

/** The table, and a reference map from each key to its actors. */
class KeyTableModel {
  readonly table = new KeyTable(ROWS_MAX)
  readonly chains = new Map<string, number[]>()

  get rowsUsed(): number {
    return [...this.chains.values()].reduce((sum, chain) => sum + chain.length, 0)
  }

  apply(operation: Operation): void {
    const { hi, lo } = operation.key
    const name = nameOf(operation.key)
    const chain = this.chains.get(name)
    const row = this.table.find(hi, lo)
    switch (operation.type) {
      case 'insert': {
        if (chain !== undefined) return
        const isFull = this.rowsUsed === ROWS_MAX
        expect(this.table.insert(hi, lo, 0) === NO_ROW).toBe(isFull)
        if (!isFull) this.chains.set(name, [0])
        return
      }
      case 'chain': {
        if (chain === undefined || chain.includes(operation.actor)) return
        const isFull = this.rowsUsed === ROWS_MAX
        expect(this.table.addActorRow(row, operation.actor) === NO_ROW).toBe(isFull)
        if (!isFull) chain.push(operation.actor)
        return
      }
      case 'unchain': {
        const removed = chain?.[1 + operation.nth]
        if (chain === undefined || removed === undefined) return
        let before = row
        while (this.table.actor(this.table.next(before)) !== removed)
          before = this.table.next(before)
        this.table.removeNextRow(before)
        chain.splice(chain.indexOf(removed), 1)
        return
      }
      case 'remove':
        if (chain === undefined) return
        while (this.table.next(row) !== NO_ROW) this.table.removeNextRow(row)
        this.table.removeKey(row)
        this.chains.delete(name)
    }
  }

  expectMatch(universe: readonly Key[]): void {
    expect(this.table.keyCount).toBe(this.chains.size)
    expect(this.table.rowCount).toBe(this.rowsUsed)
    const taken = new Set<number>()
    for (const key of universe) {
      const head = this.table.find(key.hi, key.lo)
      const chain = this.chains.get(nameOf(key))
      expect(head !== NO_ROW).toBe(chain !== undefined)
      const held: number[] = []
      for (let row = head; row !== NO_ROW; row = this.table.next(row)) {
        expect(row).toBeLessThan(this.table.highWaterRow)
        expect(taken.has(row)).toBe(false)
        taken.add(row)
        expect([this.table.hi(row), this.table.lo(row)]).toEqual([key.hi, key.lo])
        expect(this.table.hasFlag(row, HEAD)).toBe(row === head)
        expect(this.table.findActorRow(head, this.table.actor(row))).toBe(row)
        held.push(this.table.actor(row))
      }
      expect(held.sort()).toEqual([...(chain ?? [])].sort())
    }
    expect(this.table.highWaterRow).toBeLessThanOrEqual(ROWS_MAX)
  }
}

function nameOf({ hi, lo }: Key): string {
  return `${hi}/${lo}`
}

describe('the key table', () => {
  it('matches a map of lists, whatever collides', async () => {
    const property = fc.property(fc.array(operations, { maxLength: 80 }), (steps) => {
      const model = new KeyTableModel()
      const universe = new Map(steps.map(({ key }) => [nameOf(key), key]))
      for (const operation of steps) {
        model.apply(operation)
        model.expectMatch([...universe.values()])
      }
    })
    await fc.assert(property, { numRuns: sampledRuns(200) })
  })

  it('finds every key while it is full, and no others', () => {
    const table = new KeyTable(ROWS_MAX)
    for (let lo = 0; lo < ROWS_MAX; lo++) expect(table.insert(7, lo * 32, 0)).not.toBe(NO_ROW)
    expect(table.insert(7, 1, 0)).toBe(NO_ROW)
    expect(table.addActorRow(table.find(7, 0), 1)).toBe(NO_ROW)
    for (let lo = 0; lo < ROWS_MAX; lo++) expect(table.find(7, lo * 32)).not.toBe(NO_ROW)
    expect(table.find(8, 0)).toBe(NO_ROW)
  })

  it('frees a row without its flags and links', () => {
    const table = new KeyTable(1)
    const row = table.insert(1, 1, 3)
    table.setFlag(row, ACTING | DIRTY)
    table.removeKey(row)
    expect(table.insert(2, 2, 4)).toBe(row)
    expect(table.hasFlag(row, ACTING | DIRTY)).toBe(false)
    expect([table.next(row), table.actor(row)]).toEqual([NO_ROW, 4])
  })

  it('clears one flag and keeps the others', () => {
    const table = new KeyTable(1)
    const row = table.insert(1, 1, 0)
    table.setFlag(row, ACTING)
    table.setFlag(row, DIRTY)
    table.clearFlag(row, ACTING)
    expect([HEAD, ACTING, DIRTY].map((mark) => table.hasFlag(row, mark))).toEqual([
      true,
      false,
      true,
    ])
  })
})
