import { execFileSync } from 'node:child_process'
import { closeSync, constants, existsSync, openSync, readFileSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { LogDestination } from '../../../src/cli/server/log-destination.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { within } from '../../support/processes/real-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

// Only Linux has a device that is always full.
test.skipIf(!existsSync('/dev/full'))('lines without room are lost, and counted', () => {
  const fd = openSync('/dev/full', 'w')
  const destination = new LogDestination(fd)
  for (let line = 0; line < 3; line++) destination.write(`{"line":${line}}\n`)
  expect(destination.lostLines).toBe(3)
  closeSync(fd)
})

test('texts of users cannot control the terminal', () => {
  const { folder } = folderOfTest()
  const path = join(folder, 'log')
  const fd = openSync(path, 'w')
  new LogDestination(fd).write(`${JSON.stringify({ why: 'a\u009b2J\u202eb' })}\n`)
  closeSync(fd)
  expect(readFileSync(path, 'utf8')).toBe('{"why":"a\\u009b2J\\u202eb"}\n')
})

test('lines wait while the reader of a pipe is slow, and keep their order', async () => {
  const { folder } = folderOfTest()
  const path = join(folder, 'pipe')
  execFileSync('mkfifo', [path])
  const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK)
  const destination = new LogDestination(fd)
  const lines = Array.from({ length: 200 }, (_, index) => `${index} ${'x'.repeat(1_000)}\n`)
  for (const line of lines) destination.write(line)
  const buffer = Buffer.alloc(65_536)
  let read = ''
  const all = lines.join('')
  await within(PATIENCE_MS, async () => {
    try {
      read += buffer.toString('utf8', 0, readSync(fd, buffer))
    } catch {
      // The pipe is empty until the next attempt to write.
    }
    return read.length >= all.length
  })
  expect(read === all).toBe(true)
  expect(destination.lostLines).toBe(0)
  closeSync(fd)
})
