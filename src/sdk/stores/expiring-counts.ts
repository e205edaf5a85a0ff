import type { Decided } from '../client/answer.ts'
import type { Step } from '../client/client.ts'
import {
  firstHitWindow,
  HITS_MAX,
  type StoreClient,
  weightedHits,
  windowMsOf,
} from './store-client.ts'

/** The count of a key, and the time until it expires. That is infinite if it never does. */
export interface Count {
  readonly points: number
  readonly leftMs: number
}

/** Read for each call, because applications can change them. Durations are seconds. */
interface Settings {
  readonly points: number
  readonly duration: number
  readonly blockDuration: number
}

/** Where a count is. It expires `lengthMs` after its window has opened. */
interface Place {
  readonly kind: 'points' | 'block' | 'set' | 'length' | 'lock' | 'deleted'
  readonly key: string
  readonly lengthMs: number
  readonly windowMs: number
  /** Tokens that are no points. They keep a window with 0 points open. */
  readonly extra: 0 | 1
}

interface Entry extends Count {
  readonly place: Place
  readonly tokens: number
  /** See `weightedHits`. */
  readonly weighted: number
  /** Weir itself refuses the key, for example by an override. */
  readonly isRefused: boolean
}

interface KeyState {
  readonly counter: Entry
  /** The running ones. The first has precedence over the counter. */
  readonly blocks: readonly Entry[]
  /** Blocks with a tombstone. They hold only late hits, unless their `delete` has failed. */
  readonly deleted: readonly Entry[]
}

/** The largest count of a window. */
export const COUNT_MAX = 2 ** 32 - 1
const FOREVER = Number.POSITIVE_INFINITY
/** The window of a block outlasts it, so that a hit in its last moment opens no new one. */
const MARGIN_MS = 2_000
const WRITES_MAX = 3
/** The lock of a process that has died ends after this time. Short blocks have the same window. */
const LOCK_MS = 4_000
const LOCK_RETRY_MS = 20
/** A split can end at any moment. */
const SHARE_RETRY_MS = 2_000

/**
 * Counts whose expiry can be set, as in Redis. A window of a node has a fixed length, and its readers
 * must know that length. So a key has up to six windows:
 *
 *     points:KEY         the usual count, for `duration`
 *     block:WINDOW:KEY   a count above the limit that was set for `blockDuration`
 *     set:WINDOW:KEY     any other count that was set
 *     length:KEY         its time, as a number of tokens: see `tokensOfLength`
 *     lock:KEY           held while a process starts a count with a custom duration
 *     deleted:KEY        a tombstone: it hides deleted blocks until the hits under way have left them
 *
 * Both kinds of set counts are called blocks here. A key that has had none needs one call for a hit.
 */
export class ExpiringCounts {
  readonly #client: StoreClient
  readonly #settings: Settings

  constructor(client: StoreClient, settings: Settings) {
    this.#client = client
    this.#settings = settings
  }

  async get(key: string): Promise<Count | undefined> {
    await this.#client.changesOf(key)
    const entry = currentOf(await this.#read(key, 0, true))
    return entry && this.#withinShare(entry, 0)
  }

  /** A key without a count gets one for `ms`, or with 0 forever. */
  async add(key: string, points: number, ms: number): Promise<Count> {
    await this.#client.changesOf(key)
    if (ms === this.#settings.duration * 1_000) return this.#add(key, points)
    const count = await this.#addIfRunning(key, points)
    return count ?? this.#inOrder(key, () => this.#addOrStart(key, points, ms))
  }

  /** The count stops at 0. */
  subtract(key: string, points: number): Promise<Count> {
    return this.#inOrder(key, async () => {
      const state = await this.#read(key)
      const entry = currentOf(state) ?? state.counter
      const returned = Math.min(points, entry.points)
      await this.#refund(entry.place, returned)
      return { points: entry.points - returned, leftMs: entry.leftMs }
    })
  }

  /** Replaces the count by one that lasts for `ms`, or with 0 forever. */
  set(key: string, points: number, ms: number): Promise<Count> {
    return this.#inOrder(key, async () => this.#set(key, points, ms, await this.#read(key)))
  }

  /** Returns whether the key had a count. */
  delete(key: string): Promise<boolean> {
    return this.#inOrder(key, async () => {
      const state = await this.#read(key)
      const blocks = [...state.blocks, ...state.deleted]
      if (blocks.length > 0) await this.#take(tombstonePlace(key), 1)
      await Promise.all([state.counter, ...blocks].map(({ place }) => this.#refund(place)))
      return currentOf(state) !== undefined
    })
  }

  async #inOrder<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const result = Promise.resolve(this.#client.changesOf(key)).then(work)
    await this.#client.change(key, result)
    return result
  }

  async #add(key: string, points: number): Promise<Count> {
    const { counter, blocks } = await this.#read(key, points, true)
    const [block] = blocks
    if (block === undefined) return this.#withinShare(counter, points)
    // After a block, the key has all its points.
    if (counter.leftMs > block.leftMs) await this.#refund(counter.place, points)
    const raised = await this.#raise(key, block, points)
    return raised ?? { points: block.points + points, leftMs: block.leftMs }
  }

  /** Undefined if the block no longer exists. */
  async #raise(key: string, block: Entry, points: number): Promise<Count | undefined> {
    if (points === 0) return this.#withinShare(block, 0)
    const others = [tombstonePlace(key)]
    if (block.place.kind === 'set') others.push(...this.#usualBlockPlaces(key))
    const [raised, tombstone, usual] = await this.#take(block.place, points, others, true)
    if (usual !== undefined && this.#isBlocking(usual)) {
      await this.#refund(block.place, points)
      return this.#raise(key, usual, points)
    }
    const isRunning = raised.tokens > block.tokens && !tombstone?.tokens
    if (raised.isRefused || isRunning) return this.#withinShare(raised, points)
    // Another process has just removed the block. These points must not start a new one.
    await this.#refund(block.place, points)
    return undefined
  }

  /** Undefined if the key has no count. */
  async #addIfRunning(key: string, points: number): Promise<Count | undefined> {
    const { counter, blocks } = await this.#read(key, 0, true)
    if (blocks[0] !== undefined) return this.#raise(key, blocks[0], points)
    return counter.points > 0 ? this.#add(key, points) : undefined
  }

  /**
   * Starting a count takes several calls, so only the process with the first token of the lock does it.
   * The others wait for that count, but no longer than a lock lasts.
   */
  async #addOrStart(key: string, points: number, ms: number): Promise<Count> {
    const lock = counterPlace('lock', key, LOCK_MS)
    const endMs = performance.now() + LOCK_MS
    for (;;) {
      const isLastTry = performance.now() > endMs
      const answer = await this.#client.check({ ...this.#stepOf(lock, 1), usage: true })
      if (answer === undefined) return { points, leftMs: ms || FOREVER }
      if ((answer.used ?? 1) <= 1 || isLastTry) break
      await new Promise((resolve) => setTimeout(resolve, LOCK_RETRY_MS))
      const count = await this.#addIfRunning(key, points)
      if (count !== undefined) return count
    }
    try {
      const isRunning = currentOf(await this.#read(key)) !== undefined
      return await (isRunning ? this.#add(key, points) : this.#start(key, points, ms))
    } finally {
      await this.#client.adjust('refund', this.#stepOf(lock, COUNT_MAX))
    }
  }

  /** Writes the points last, so that other processes see the count only when it is complete. */
  async #start(key: string, points: number, ms: number): Promise<Count> {
    const { place, isUsual } = this.#blockFor(key, points, ms)
    await Promise.all([this.#refund(place), this.#refund(tombstonePlace(key))])
    if (!isUsual) await this.#writeLength(key, place.lengthMs)
    return this.#write(place, points + place.extra)
  }

  /**
   * A usual block lasts for `blockDuration`, so its length is not stored. A count with points left
   * stays out of that window: the block that follows it would have to empty the window first.
   */
  #blockFor(key: string, points: number, ms: number) {
    const { points: limit, blockDuration } = this.#settings
    const isUsual = points > limit && ms > 0 && ms === blockDuration * 1_000
    const lengthMs = isUsual ? ms : lengthOfTokens(tokensOfLength(ms))
    return { place: blockPlace(isUsual ? 'block' : 'set', key, lengthMs), isUsual }
  }

  /** Refuses a key that has points left, but not on this side of a split. */
  #withinShare(entry: Entry, cost: number): Count {
    const { points } = this.#settings
    if (entry.points > points || entry.weighted <= points) return entry
    return { points: this.#refusedPoints(0, cost), leftMs: Math.min(entry.leftMs, SHARE_RETRY_MS) }
  }

  /** The key seems to have been above its limit before, so the library starts no block. */
  #refusedPoints(tokens: number, cost: number): number {
    return Math.max(tokens, this.#settings.points + 1) + cost
  }

  async #set(key: string, points: number, ms: number, state: KeyState): Promise<Count> {
    const { place, isUsual } = this.#blockFor(key, points, ms)
    // The counter refuses the key while one block replaces another.
    const missing = Math.max(0, points - state.counter.points)
    const others = [place, tombstonePlace(key)]
    const [counter, former, tombstone] = await this.#take(state.counter.place, missing, others)
    if (tombstone?.tokens) await this.#refund(tombstone.place)
    if (former?.tokens !== 0) await this.#refund(place)
    const block = await this.#write(place, points + place.extra)
    if (!isUsual) await this.#writeLength(key, place.lengthMs)
    // A former `set` count is out of reach once the key has another length.
    const replaced = state.blocks.filter((other) => other.place.kind !== place.kind)
    if (counter.leftMs > block.leftMs) replaced.push(counter)
    await Promise.all(replaced.map((entry) => this.#refund(entry.place)))
    return block
  }

  /** A process that finds another length mixed with its own writes again. */
  async #writeLength(key: string, lengthMs: number): Promise<void> {
    const place = counterPlace('length', key, FOREVER)
    let [{ tokens }] = await this.#take(place, 0)
    for (let writes = 0; tokens === 0 || lengthOfTokens(tokens) !== lengthMs; writes++) {
      if (writes === WRITES_MAX) {
        throw new Error('Other processes set this key for other durations: repeat the call.')
      }
      if (tokens > 0) await this.#refund(place)
      tokens = (await this.#write(place, tokensOfLength(lengthMs))).tokens
    }
  }

  async #write(place: Place, tokens: number): Promise<Entry> {
    const [entry] = await this.#take(place, tokens)
    if (!entry.isRefused) return entry
    throw new Error(
      'Weir refuses to set this key: check the overrides and on_partition of the rule.',
    )
  }

  /** Also adds `points` to the counter. Each call that reads a block also reads the tombstone. */
  async #read(key: string, points = 0, mayFailOpen = false): Promise<KeyState> {
    const others = [counterPlace('length', key, FOREVER)]
    const usual = this.#usualBlockPlaces(key)
    if (usual.length > 0) others.push(tombstonePlace(key), ...usual)
    const place = counterPlace('points', key, this.#settings.duration * 1_000 || FOREVER)
    const [counter, length, ...rest] = await this.#take(place, points, others, mayFailOpen)
    const [tombstone, ...entries] = length?.tokens
      ? await this.#readBlocks(key, length, mayFailOpen)
      : rest
    const blocks = entries.filter(({ tokens, leftMs }) => tokens > 0 && leftMs > 0)
    if (tombstone?.tokens) return { counter, blocks: [], deleted: blocks }
    return { counter, blocks, deleted: [] }
  }

  /**
   * Returns the tombstone, and then the blocks. A usual block that refuses the key comes first. It empties
   * the `set` count that it replaces, and late hits there look like a new count until they are returned.
   */
  async #readBlocks(key: string, length: Entry, mayFailOpen: boolean): Promise<Entry[]> {
    const place = blockPlace('set', key, lengthOfTokens(length.tokens))
    const others = [tombstonePlace(key), ...this.#usualBlockPlaces(key)]
    const [set, tombstone, usual] = await this.#take(place, 0, others, mayFailOpen)
    if (usual === undefined) return [tombstone as Entry, set]
    return [tombstone as Entry, ...(this.#isBlocking(usual) ? [usual, set] : [set, usual])]
  }

  #isBlocking({ points, leftMs }: Entry): boolean {
    return points > this.#settings.points && leftMs > 0
  }

  /** None without a `blockDuration`. */
  #usualBlockPlaces(key: string): Place[] {
    const { blockDuration } = this.#settings
    return blockDuration > 0 ? [blockPlace('block', key, blockDuration * 1_000)] : []
  }

  /** Takes tokens at one place, and reads the others in the same call. */
  async #take(first: Place, cost: number, others: readonly Place[] = [], mayFailOpen = false) {
    const places = [first, ...others]
    const all = places.map((place) => this.#stepOf(place, place === first ? cost : 0))
    // A node asks the first of the longest windows last. That must not be the counter, or a hit could
    // miss a block that starts in between.
    const answer = await this.#client.check({ all: all.toReversed(), usage: true }, mayFailOpen)
    return places.map((place, index): Entry => {
      const step = all[index] as Step & { readonly cost: number }
      const own: Decided | undefined = answer?.steps?.at(-1 - index) ?? answer
      const isRefused = answer?.allowed === false
      const counted =
        own && !isRefused ? this.#client.countAfter(step, own, this.#settings.points) : own
      const tokens = counted?.used ?? (isRefused ? 0 : step.cost)
      if (isRefused && place === first) {
        const points = this.#refusedPoints(tokens, cost)
        return { place, tokens, points, weighted: points, leftMs: answer.retryAfterMs, isRefused }
      }
      const ageMs = counted && tokens > 0 ? place.windowMs - counted.resetMs : 0
      const leftMs = Math.max(0, place.lengthMs - ageMs)
      const points = Math.max(0, tokens - place.extra)
      const weighted = own ? weightedHits(points, step.cost, own) : points
      return { place, tokens, points, weighted, leftMs, isRefused }
    }) as [Entry, ...Entry[]]
  }

  async #refund(place: Place, tokens = COUNT_MAX): Promise<void> {
    if (tokens > 0) await this.#client.refund(this.#stepOf(place, tokens))
  }

  #stepOf({ key, windowMs }: Place, tokens: number): Step {
    // A side with a hundredth of the nodes must still have room for all points.
    const count = this.#settings.points * 100 < HITS_MAX ? HITS_MAX : COUNT_MAX
    const limits = firstHitWindow(count, windowMs)
    return { rule: this.#client.rule, key, cost: Math.min(tokens, count), limits }
  }
}

function currentOf({ counter, blocks }: KeyState): Entry | undefined {
  return blocks[0] ?? (counter.points > 0 ? counter : undefined)
}

function counterPlace(kind: Place['kind'], key: string, lengthMs: number): Place {
  return { kind, key: `${kind}:${key}`, lengthMs, windowMs: windowMsOf(lengthMs), extra: 0 }
}

/** It lasts as long as a lock, or until the key gets a new block. */
function tombstonePlace(key: string): Place {
  return counterPlace('deleted', key, LOCK_MS)
}

/** A rule has at most 64 different windows. Those of blocks are powers of two, so 28 serve all. */
function blockPlace(kind: Place['kind'], key: string, lengthMs: number): Place {
  const windowMs = windowMsOf(1_000 * 2 ** Math.ceil(Math.log2((lengthMs + MARGIN_MS) / 1_000)))
  return { kind, key: `${kind}:${windowMs / 1_000}:${key}`, lengthMs, windowMs, extra: 1 }
}

const UNITS_MS = [1_000, 60_000, 3_600_000, 86_400_000]
const AMOUNTS = 2 ** 12
const WRITE_TOKENS = 2 ** 20

/**
 * A length is an amount of the smallest unit in which it fits, and 0 is forever. Tokens add up if two
 * processes write at once, or a late owner and its fallback. So each write includes `WRITE_TOKENS`,
 * by which a reader knows the number of writes.
 */
function tokensOfLength(ms: number): number {
  const unit = UNITS_MS.findIndex((unitMs) => Math.ceil(ms / unitMs) < AMOUNTS)
  if (!(ms > 0) || unit < 0) return WRITE_TOKENS
  return WRITE_TOKENS + unit * AMOUNTS + Math.ceil(ms / (UNITS_MS[unit] as number))
}

function lengthOfTokens(tokens: number): number {
  const code = Math.ceil((tokens % WRITE_TOKENS) / Math.floor(tokens / WRITE_TOKENS))
  return code === 0 ? FOREVER : (code % AMOUNTS) * (UNITS_MS[Math.floor(code / AMOUNTS)] ?? 0) || 0
}
