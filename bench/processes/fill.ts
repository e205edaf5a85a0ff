import { setImmediate } from 'node:timers/promises'
import { TICK_MS } from '../../cluster/timing.ts'
import { serveJobs } from '../harness/job-process.ts'
import { createSingleNode, tick } from '../harness/single-node.ts'
import { type KeyLimits, keyText, limitsByKey, RULE } from '../load/workload.ts'

// What a key costs in memory: a node is made and filled between two looks at the process. Needs
// `--expose-gc`, and a fresh process.

export interface FillJob {
  readonly keys: number
  readonly limits: KeyLimits
}

export interface FillResult {
  readonly keys: number
  /** Pages of memory the process has more than before: what the machine gave. */
  readonly residentBytes: number
}

/** Slow enough for no key to be spent before the end. */
const LIMIT = { rate: { count: 100, periodMs: 60_000 }, burst: 100 }
/** As many checks as a busy node has between two ticks. */
const CHECKS_PER_TICK = 2_000
/**
 * Filled and thrown away first, so that the process has the room that checks need to pass through
 * it: it takes 18 MB more for the second such node, and nothing for the third.
 */
const WARM_UP_KEYS = 1_000_000
const WARM_UP_RUNS = 2

serveJobs(async ({ keys, limits }: FillJob): Promise<FillResult> => {
  for (let rehearsal = 0; rehearsal < WARM_UP_RUNS; rehearsal++) {
    filled(WARM_UP_KEYS, limits)
    // Until this turn is over the stack may still hold the node.
    await setImmediate()
  }
  const before = memory()
  const node = filled(keys, limits)
  const after = memory()
  const tables = node.limiter.rules.map(({ store }) => store.table.keyCount)
  const held = tables.reduce((sum, count) => sum + count, 0)
  if (held !== keys) throw new Error(`${held} of ${keys} keys are held`)
  return {
    keys,
    residentBytes: after - before,
  }
})

/**
 * A node with so many keys, at a time of its own that passes with the checks and then goes on until
 * everything has been published: while it waits for that, a key has a place in a list, too.
 */
function filled(keys: number, keyLimits: KeyLimits) {
  let nowMs = 1_700_000_000_000
  const node = createSingleNode(
    { name: RULE, limits: [LIMIT], acceptsLimits: keyLimits !== 'of-rule' },
    keys,
    nowMs,
  )
  const limitsOf = limitsByKey(LIMIT, keyLimits)
  for (let number = 0; number < keys; number++) {
    node.check({ rule: RULE, key: keyText(number), cost: 1, limits: limitsOf(number) }, nowMs)
    if (number % CHECKS_PER_TICK !== 0) continue
    nowMs += TICK_MS
    tick(node, nowMs)
  }
  while (node.limiter.dirtyKeys > 0) {
    nowMs += TICK_MS
    tick(node, nowMs)
  }
  return node
}

function memory(): number {
  if (gc === undefined) throw new Error('run me with --expose-gc')
  // Twice: array buffers are given back after the collection that finds them.
  gc()
  gc()
  // Node 26 keeps empty pages of the heap for later use, a hundred megabytes after much garbage.
  gc({ type: 'major', flavor: 'last-resort' })
  return process.memoryUsage.rss()
}
