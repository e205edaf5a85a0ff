// Loaded into a node before its own code. The parent process lets the time of the node pass fast, and
// reads what the node holds.

import { readFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { getHeapCodeStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** The clocks jump by this much, and the timers that are due then run once. */
const STEP_MS = 5_000

let skippedMs = 0
for (const clock of [Date, performance]) {
  const now = clock.now.bind(clock)
  clock.now = () => now() + skippedMs
}

/** The timers that may still run. */
const timers = new Map()
const { clearTimeout: clear } = globalThis

for (const name of ['setTimeout', 'setInterval']) {
  const set = globalThis[name]
  globalThis[name] = (callback, ms = 0, ...args) => {
    const run = () => {
      if (name === 'setInterval') entry.dueMs = performance.now() + ms
      else clearTimeout(timer)
      callback(...args)
    }
    const entry = { run, dueMs: performance.now() + ms }
    const timer = set(run, ms)
    timers.set(timer, entry)
    return timer
  }
}
globalThis.clearTimeout = globalThis.clearInterval = (timer) => {
  timers.delete(timer)
  clear(timer)
}

/** V8 counts the `ballast` of key tables as external memory, although it takes none. */
const ballasts = new Set()
globalThis.ArrayBuffer = new Proxy(ArrayBuffer, {
  construct(...args) {
    const buffer = Reflect.construct(...args)
    if (buffer.resizable) ballasts.add(new WeakRef(buffer))
    return buffer
  },
})

/** The ciphers of peer connections take 64 bytes each from such a memory, too little to show elsewhere. */
const wasmMemories = []
WebAssembly.Instance = new Proxy(WebAssembly.Instance, {
  construct(...args) {
    const instance = Reflect.construct(...args)
    if (instance.exports.memory !== undefined) wasmMemories.push(instance.exports.memory)
    return instance
  },
})

async function skip(ms) {
  for (let leftMs = ms; leftMs > 0; leftMs -= STEP_MS) {
    skippedMs += STEP_MS
    for (const [timer, { run, dueMs }] of [...timers])
      if (timers.has(timer) && dueMs <= performance.now()) run()
    await setImmediate()
    await setImmediate()
  }
  return skippedMs
}

async function measure() {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc')
  // Finalisers run between collections, and another thread frees the buffers.
  for (let round = 0; round < 4; round++) {
    // After an ordinary collection, V8 keeps the free pages for some seconds.
    collect({ type: 'major', execution: 'sync', flavor: 'last-resort' })
    await setImmediate()
  }
  const { heapUsed, external } = process.memoryUsage()
  // V8 goes on compiling for a long time.
  const code = getHeapCodeStatistics()
  const codeBytes = code.code_and_metadata_size + code.bytecode_and_metadata_size
  for (const ballast of ballasts) if (ballast.deref() === undefined) ballasts.delete(ballast)
  const ballastBytes = [...ballasts].reduce((sum, one) => sum + one.deref().byteLength, 0)
  return {
    heapKib: Math.round((heapUsed - codeBytes) / 1_024),
    externalKib: Math.round((external - ballastBytes) / 1_024),
    ballastKib: Math.round(ballastBytes / 1_024),
    wasmKib: wasmMemories.reduce((sum, { buffer }) => sum + buffer.byteLength, 0) / 1_024,
    privateKib: Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))[1]),
    handles: process.report.getReport().libuv.length,
    timers: timers.size,
  }
}

process.on('message', async ({ skipMs }) => {
  process.send(await (skipMs === undefined ? measure() : skip(skipMs)))
})
