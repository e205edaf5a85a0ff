import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { ballast, reserve } from '../../../../src/core/limiter/store/reserved-memory.ts'

const MIB = 2 ** 20
const [BUFFER_MIB, BUFFERS] = [24, 8]

function collectGarbage(): void {
  setFlagsFromString('--expose-gc')
  // Another thread frees the buffers, and the second collection waits for it.
  runInNewContext('gc(); gc()')
}

test.each([
  ['a table', (bytes: number) => reserve(Uint8Array, bytes)],
  ['ballast', ballast],
])('%s takes no memory, also after others were freed', (_name, create) => {
  // Small buffers between the large ones keep `malloc` from returning its free pages.
  const between: Buffer[] = []
  const createAll = () =>
    Array.from({ length: BUFFERS }, () => {
      between.push(Buffer.alloc(MIB))
      return create(BUFFER_MIB * MIB)
    })
  collectGarbage()
  const before = process.memoryUsage.rss()
  for (let round = 0; round < 3; round++) {
    createAll()
    collectGarbage()
  }
  const kept = createAll()
  const grownMib = Math.round((process.memoryUsage.rss() - before) / MIB)
  expect(grownMib).toBeLessThan((kept.length * BUFFER_MIB) / 3)
})
