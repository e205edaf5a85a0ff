import { createHook } from 'node:async_hooks'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { getHeapStatistics } from 'node:v8'
import { isMainThread } from 'node:worker_threads'

// A node loads this file with `--import`. On SIGWINCH, it writes its counts into the folder `HOP_COUNTS`.

const created = new Map<string, number>()

function countsText(): string {
  const io = readFileSync('/proc/self/io', 'utf8')
  const ioOf = (name: string) => Number(new RegExp(`^${name}: (\\d+)`, 'm').exec(io)?.[1])
  const heap = getHeapStatistics() as { readonly total_allocated_bytes?: number }
  return JSON.stringify({
    'allocated bytes': heap.total_allocated_bytes,
    promises: created.get('PROMISE') ?? 0,
    timers: created.get('Timeout') ?? 0,
    immediates: created.get('Immediate') ?? 0,
    nextTicks: created.get('TickObject') ?? 0,
    'reads and writes': ioOf('syscr') + ioOf('syscw'),
    'written bytes': ioOf('wchar'),
  })
}

if (isMainThread) {
  createHook({ init: (_id, type) => void created.set(type, (created.get(type) ?? 0) + 1) }).enable()
  process.on('SIGWINCH', () => {
    const file = join(process.env.HOP_COUNTS ?? '', `${process.pid}.json`)
    writeFileSync(`${file}.new`, countsText())
    renameSync(`${file}.new`, file)
  })
}
