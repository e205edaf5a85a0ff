import { spawnSync } from 'node:child_process'
import { totalmem } from 'node:os'
import { beforeAll, expect, test } from 'vitest'
import { reserve } from '../../src/core/limiter/store/reserved-memory.ts'

const TABLE_BYTES = 2 ** 28
const isLinux = process.platform === 'linux'

beforeAll(() => {
  if (isLinux)
    Array.from({ length: (2 * totalmem()) / TABLE_BYTES }, () => reserve(Uint8Array, TABLE_BYTES))
})

test('a test starts a process after others have dropped large tables', ({ skip }) => {
  skip(!isLinux, 'only Linux counts reserved memory when a process starts')
  expect(spawnSync(process.execPath, ['--version']).error).toBeUndefined()
})
