import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { beforeAll, beforeEach } from 'vitest'

// V8 does not count what tables reserve, so those of closed nodes pile up in a worker that runs many
// files. Linux refuses to start a child process once they are larger than the memory of the machine.

function freeClosedNodes(): void {
  const status = readFileSync('/proc/self/status', 'utf8')
  const reservedBytes = 1_024 * Number(/^VmData:\s+(\d+)/m.exec(status)?.[1] ?? 0)
  if (reservedBytes < totalmem() / 2) return
  setFlagsFromString('--expose-gc')
  // Another thread frees the buffers, and the second collection waits for it.
  runInNewContext('gc(); gc()')
}

if (process.platform === 'linux') {
  beforeAll(freeClosedNodes)
  beforeEach(freeClosedNodes)
}
