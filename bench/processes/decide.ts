import { TICK_MS } from '../../cluster/timing.ts'
import type { CheckRequest } from '../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../src/core/limiter/policy.ts'
import type { KeyStore } from '../../src/core/limiter/store/key-store.ts'
import type { Node } from '../../src/core/node/node.ts'
import { serveJobs } from '../harness/job-process.ts'
import { createSingleNode, tick } from '../harness/single-node.ts'
import { type KeyLimits, keyText, limitsByKey, RULE } from '../load/workload.ts'

// Decisions of one node inside this process: of keys drawn evenly from so many, or of new keys only
// when the table is full of those.
//
// Times are of the processor and not of the clock, so that other programs do not count. Checks come
// in blocks. The keys of a block are written just before it, as they would come out of requests:
// the string is new and at hand, the key's row is wherever memory has it. Writing is not counted,
// and neither are ticks, which run at their time and are counted by themselves.

export interface DecideJob {
  /** The first job of a process determines its keys and their limits. */
  readonly keys: number
  readonly limits: KeyLimits
  readonly durationMs: number
  /** The same for all jobs of a process, but that what asks `new` keys may be given room. */
  readonly asks: Asks
}

/**
 * `held`: keys that the table was filled with. `new`: keys never seen, each of which has to evict
 * another. `new-with-room`: the same, after as many as are asked have been forgotten.
 */
export type Asks = 'held' | 'new' | 'new-with-room'

export interface DecideResult {
  readonly nsPerCheck: number
  /** Time of ticks for each check. */
  readonly tickNsPerCheck: number
  /** Live keys given up for new ones. */
  readonly evicted: number
}

/** Enough for asking the time to cost nothing, few enough for their strings to stay at hand. */
const BLOCK = 2_000
const NS_PER_US = 1_000
/** No refusals: every check is admitted and recorded, which is the longer way. */
const LIMIT = { rate: { count: 1_000_000, periodMs: 1_000 }, burst: 1_000_000 }
/**
 * Slow enough for one token not to come back meanwhile: a key whose bucket is full again is given
 * up at first sight.
 */
const LIVE_LIMIT = { rate: { count: 100, periodMs: 86_400_000 }, burst: 100 }

class Bench {
  readonly #node: Node
  readonly #texts: Buffer
  readonly #textBytes: number
  readonly #keys: number
  readonly #limitsOf: (number: number) => readonly LimitPolicy[] | undefined
  #draw = 1
  #newest: number
  #tickedMs = 0

  constructor({ keys, asks, limits }: DecideJob) {
    this.#keys = keys
    this.#newest = keys
    const limit = asks === 'held' ? LIMIT : LIVE_LIMIT
    this.#limitsOf = limitsByKey(limit, limits)
    const rule = { name: RULE, limits: [limit], acceptsLimits: limits !== 'of-rule' }
    this.#node = createSingleNode(rule, keys, wallMs())
    const texts = Array.from({ length: keys }, (_, number) => keyText(number))
    this.#textBytes = keyText(0).length
    this.#texts = Buffer.from(texts.join(''), 'latin1')
    for (const [number, key] of texts.entries()) {
      this.#node.check({ rule: RULE, key, cost: 1, limits: this.#limitsOf(number) }, wallMs())
    }
    this.#tickIfDue()
  }

  run({ durationMs, asks }: DecideJob): DecideResult {
    const evictedBefore = this.#store.evicted
    const endMs = performance.now() + durationMs
    let checks = 0
    let checkUs = 0
    let tickUs = 0
    while (performance.now() < endMs) {
      if (asks === 'new-with-room') this.#makeRoom()
      const requests = Array.from({ length: BLOCK }, () =>
        asks === 'held' ? this.#someRequest() : { rule: RULE, key: this.#newKey(), cost: 1 },
      )
      const nowMs = wallMs()
      const start = process.cpuUsage()
      for (const request of requests) {
        const answer = this.#node.check(request, nowMs)
        if (answer.type !== 'answer' || !answer.allowed) throw new Error('a check was not allowed')
      }
      checkUs += microsecondsSince(start)
      checks += BLOCK
      tickUs += this.#tickIfDue()
    }
    const evicted = this.#store.evicted - evictedBefore
    const owed = asks === 'new' ? checks : 0
    if (evicted !== owed) throw new Error(`${evicted} live keys were evicted, not ${owed}`)
    const perCheck = NS_PER_US / checks
    return { nsPerCheck: checkUs * perCheck, tickNsPerCheck: tickUs * perCheck, evicted }
  }

  get #store(): KeyStore {
    const state = this.#node.limiter.rule(RULE)
    if (state === undefined) throw new Error('the rule is gone')
    return state.store
  }

  /** As a sweep lets go of keys; in a full table of one node every row is a key's. */
  #makeRoom(): void {
    const nowMs = wallMs()
    for (let left = BLOCK; left > 0; left--) this.#store.removeKey(this.#store.nextRow(), nowMs)
  }

  /** A flat string again. */
  #newKey(): string {
    return Buffer.from(keyText(this.#newest++), 'latin1').toString('latin1')
  }

  /** The key is a new, flat string, as a parser makes it. */
  #someRequest(): CheckRequest {
    // Numerical Recipes' generator: the next of all 2^32.
    this.#draw = (Math.imul(this.#draw, 1_664_525) + 1_013_904_223) >>> 0
    const number = Math.floor((this.#draw / 2 ** 32) * this.#keys)
    const at = number * this.#textBytes
    const key = this.#texts.toString('latin1', at, at + this.#textBytes)
    return { rule: RULE, key, cost: 1, limits: this.#limitsOf(number) }
  }

  #tickIfDue(): number {
    const nowMs = wallMs()
    if (nowMs - this.#tickedMs < TICK_MS) return 0
    this.#tickedMs = nowMs
    const start = process.cpuUsage()
    tick(this.#node, nowMs)
    return microsecondsSince(start)
  }
}

function microsecondsSince(start: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(start)
  return user + system
}

function wallMs(): number {
  return Math.floor(performance.timeOrigin + performance.now())
}

let bench: Bench | undefined

serveJobs((job: DecideJob): DecideResult => {
  bench ??= new Bench(job)
  return bench.run(job)
})
