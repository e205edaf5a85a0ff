import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { BlockDecoder, decodeBytes, decodePercent, rawByteOf } from '../../src/base/byte-text.ts'
import { queryReader } from '../../src/rules/matching/field-readers.ts'
import { anyCodePoint } from '../support/any-code-point.ts'

const text = fc.string({ unit: anyCodePoint, maxLength: 4 })
const edge = fc.constantFrom(0x80, 0x8f, 0x90, 0xa0, 0xbf, 0xc0, 0xc2, 0xe0, 0xed, 0xf0, 0xf4, 0xff)
const part = fc.oneof(
  text.map((one) => Buffer.from(one)),
  fc.array(edge, { maxLength: 4 }).map((bytes) => Buffer.from(bytes)),
)

test('any bytes can be restored from their text, also after percent-encoding', async () => {
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 4 }), (parts) => {
      const bytes = Buffer.concat(parts)
      const decoded = decodeBytes(bytes)
      const restored = [...decoded].flatMap((one) => rawByteOf(one) ?? [...Buffer.from(one)])
      expect(restored).toEqual([...bytes])
      expect(decodePercent(bytes.toString('hex').replace(/../g, '%$&'))).toBe(decoded)
    }),
  )
})

test('the text is the same wherever blocks end', async () => {
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 4 }), fc.integer({ min: 1, max: 5 }), (parts, size) => {
      const bytes = Buffer.concat(parts)
      const decoder = new BlockDecoder()
      let decoded = ''
      for (let at = 0; at < bytes.length; at += size) {
        decoded += decoder.decode(bytes.subarray(at, at + size))
      }
      expect(decoded + decoder.decode()).toBe(decodeBytes(bytes))
    }),
  )
})

test('valid characters stay beside a raw byte', async () => {
  await fc.assert(
    fc.property(text, (one) => {
      expect(decodeBytes(Buffer.from([...Buffer.from(one), 0xff]))).toBe(`${one}\udcff`)
    }),
  )
})

test('a query in UTF-8 is read as the URL standard says', async () => {
  const word = fc.constantFrom(
    'a',
    'a=',
    '&',
    '=',
    '+',
    '%z',
    '%61',
    '%2B',
    '%C3%A9',
    '%26',
    '?',
    '#',
  )
  await fc.assert(
    fc.property(fc.array(word, { maxLength: 8 }), (words) => {
      const query = `?${words.join('')}`
      expect(queryReader(`/${query}`)('a') ?? null).toBe(new URLSearchParams(query).get('a'))
    }),
    { numRuns: 500 },
  )
})
