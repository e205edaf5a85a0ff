import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { TextStore } from '../../../cluster/entries/text-store.ts'
import { anyCodePoint } from '../../support/any-code-point.ts'
import { propertyRuns } from '../../support/property-runs.ts'

const text = fc.oneof(
  fc.string({ unit: anyCodePoint, minLength: 1, maxLength: 100 }),
  fc.constantFrom('x', 'ÿ'.repeat(17), '€'.repeat(9_000), 'long '.repeat(6_000)),
)

it('returns each text unchanged, also in space that other texts have left', async () => {
  const actions = fc.array(fc.tuple(text, fc.nat()), { maxLength: 200 })
  const property = fc.property(actions, (all) => {
    const store = new TextStore()
    const kept: { readonly text: string; readonly position: number }[] = []
    for (const [added, at] of all) {
      kept.push({ text: added, position: store.add(added) })
      const [removed] = at % 3 === 0 ? kept.splice(at % kept.length, 1) : []
      if (removed !== undefined) store.delete(removed.position, removed.text.length)
      for (const one of kept) expect(store.get(one.position, one.text.length)).toBe(one.text)
    }
  })
  await fc.assert(property, { numRuns: propertyRuns(200) })
})

it('needs no more memory when texts are replaced by others of the same length', () => {
  const store = new TextStore()
  let position = store.add('first')
  const first = position
  for (let count = 0; count < 1_000; count++) {
    store.delete(position, 5)
    position = store.add(`${10_000 + count}`)
  }
  expect(position).toBe(first)
})
