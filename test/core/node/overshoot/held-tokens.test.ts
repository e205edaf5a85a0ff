import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../cluster/random.ts'
import { type KeyHash, keyId } from '../../../../src/core/limiter/key-hash.ts'
import { type HeldKey, HeldTokens } from '../../../../src/core/node/overshoot/held-tokens.ts'
import type { Admission } from '../../../../src/core/node/overshoot/report-channel.ts'
import { propertyRuns } from '../../../support/property-runs.ts'

/** The low bits of `lo` select the first slot. These are the last and the first slots at each size. */
const AT_THE_EDGE = [0xffff_fffe, 0xffff_ffff, 0, 1]

/** Keys with different numbers have different ids. */
const keyOf = (number: number, lo: number): KeyHash => ({ hi: (number << 11) >>> 0, lo })

/** Gives the table and a `Map` the same admissions. Those of a key are released in their order. */
class TableAndMap {
  readonly table = new HeldTokens()
  readonly open: Admission[] = []
  readonly #map = new Map<number, HeldKey | undefined>()
  #nowMs = 0

  add(key: KeyHash, cost: number): void {
    const admission = { rule: 'demo', key, cost, admittedMs: ++this.#nowMs, billingDay: undefined }
    this.table.add(admission)
    this.open.push(admission)
    const { tokens = 0, sinceMs = this.#nowMs } = this.#map.get(keyId(key)) ?? {}
    this.#map.set(keyId(key), { hashHi: key.hi, tokens: tokens + cost, sinceMs })
  }

  /** Releases the oldest admission of the key, if it has one. */
  release(key: KeyHash): void {
    const at = this.open.findIndex((one) => keyId(one.key) === keyId(key))
    if (at < 0) return
    const [admission] = this.open.splice(at, 1) as [Admission]
    this.table.release(admission)
    const tokens = (this.#map.get(keyId(key)) as HeldKey).tokens - admission.cost
    const held = { hashHi: key.hi, tokens, sinceMs: admission.admittedMs }
    this.#map.set(keyId(key), tokens === 0 ? undefined : held)
  }

  /** Also asks for the keys that are gone. */
  expectEqual(): void {
    const found = [...this.#map.keys()].map((id) => this.table.of(id))
    expect(JSON.stringify(found)).toBe(JSON.stringify([...this.#map.values()]))
    this.table.assertEqual(this.open)
  }
}

test('keys that want the same slots at the end of the table are held as in a Map', async () => {
  const key = fc.tuple(fc.nat(2), fc.constantFrom(...AT_THE_EDGE)).map((parts) => keyOf(...parts))
  const step = fc.record({ key, cost: fc.option(fc.integer({ min: 1, max: 5 }), { freq: 2 }) })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
      const both = new TableAndMap()
      for (const { key, cost } of steps) {
        if (cost === null) both.release(key)
        else both.add(key, cost)
        both.expectEqual()
      }
    }),
    { numRuns: propertyRuns(1_000) },
  )
})

test('the table keeps all keys while it grows and shrinks', async () => {
  await fc.assert(
    fc.property(fc.noShrink(fc.nat()), (seed) => {
      const random = seededRandom(seed)
      const both = new TableAndMap()
      const add = () => {
        const lo = AT_THE_EDGE[random.nextInt(40)] ?? random.nextInt(2 ** 31)
        both.add(keyOf(random.nextInt(2 ** 21), lo), 1 + random.nextInt(5))
      }
      const release = () =>
        both.release((both.open[random.nextInt(both.open.length)] as Admission).key)
      for (const wanted of [1_100, 20, 600, 0]) {
        while (both.open.length !== wanted) {
          if (both.open.length < wanted) add()
          else release()
          if (both.open.length % 128 === 1) both.expectEqual()
        }
        both.expectEqual()
      }
    }),
    { numRuns: propertyRuns(30) },
  )
})

test('a release without held tokens changes nothing', () => {
  const both = new TableAndMap()
  both.add(keyOf(1, 7), 2)
  both.table.release({ ...(both.open[0] as Admission), key: keyOf(2, 7) })
  both.expectEqual()
})
