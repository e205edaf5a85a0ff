import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { createClient } from '../../../src/sdk/fetch/index.ts'
import { sha256 } from '../../../src/sdk/fetch/sha256.ts'
import { anyCodePoint } from '../../support/any-code-point.ts'
import { PATIENCE_MS } from '../../support/patience.ts'

test('the hash is that of Node, for every length and character', async () => {
  const isSame = (text: string) => sha256(text) === createHash('sha256').update(text).digest('hex')
  const texts = Array.from({ length: 130 }, (_, length) => 'k'.repeat(length))
  expect([...texts, 'a\ud800'].filter((text) => !isSame(text))).toEqual([])
  await fc.assert(
    fc.property(fc.string({ unit: anyCodePoint, maxLength: 200, size: 'max' }), isSame),
  )
})

test('a Unix socket in the URL names the option for it', () => {
  expect(() => createClient({ url: 'unix:/a', onFailure: 'open' })).toThrow('the option "fetch"')
})

test('an endless response is a failure', async () => {
  const body = new ReadableStream({ pull: (sink) => sink.enqueue(new Uint8Array(2 ** 20)) })
  const client = createClient({
    url: 'http://127.0.0.1:1',
    onFailure: 'open',
    deadlineMs: PATIENCE_MS,
    fetch: async () => new Response(body),
  })
  const { failure } = await client.check({ rule: 'r', key: 'k' })
  expect(failure?.detail).toContain('too long')
})
