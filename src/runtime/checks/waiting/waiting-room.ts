import type { NodeId } from '../../../../crdt/node-id.ts'
import type { Answer, CheckRequest, Rejection } from '../../../core/limiter/check.ts'
import type { LimitPolicy } from '../../../core/limiter/policy.ts'
import { combineRules, enforcedAnswer } from '../../../rules/evaluation/combined-answer.ts'
import type { RuleAnswer } from '../../../rules/evaluation/rule-answer.ts'
import type {
  CheckGroup,
  Verdict,
  VerdictOptions,
} from '../../../rules/evaluation/verdict-maker.ts'
import type { ClusterQueries } from '../../cluster/cluster-queries.ts'
import type { Driver } from '../../driver.ts'
import { OldestWaiters } from './oldest-waiters.ts'
import { type Place, WaitingLine } from './waiting-line.ts'

/** Further checks are refused instead of held. */
export const KEY_WAITERS_MAX = 1_000
export const WAITERS_MAX = 10_000

/**
 * A check lets the checks of other nodes go first only if they arrived more than this time before it. In
 * a strict order, the nodes would need a round trip for each check.
 */
export const ORDER_TOLERANCE_MS = 100

/**
 * A check takes a slot of a token bucket this long before its time at the most. So it starts on time
 * although timers are late, and a caller that gives up earlier has taken nothing.
 */
const SLOT_AHEAD_MS = 100
/** How often the first check asks for a permit, or whether it is its turn among the nodes. */
const QUICK_POLL_MS = 25
/** How often it asks otherwise: a settlement, a reset or a new limit may end its wait early. */
const SLOW_POLL_MS = 250
/**
 * A check that waits for one key also keeps its place at others that have refused it, so that it does not
 * wait for them in turns. But if it has to wait longer than this, it lets other checks use those keys. If one
 * of them then becomes its longest wait, it keeps that place to the end.
 */
const PLACE_KEPT_MS_MAX = 1_000

/** A check that can be decided again and again. */
export interface HeldCheck {
  readonly maxWaitMs: number
  readonly signal: AbortSignal | undefined
  /** Finds its steps by the rules in force. `maxWaitMs`: the longest delay that its answer may have. */
  prepare(maxWaitMs: number): CheckGroup | Rejection
  decide(group: CheckGroup, options: VerdictOptions): Verdict | Promise<Verdict>
}

/** A key of a counter, at which checks can wait. */
interface WaitKey {
  /** The same on all nodes. It has the hash of the key, so that its text stays on this node. */
  readonly id: string
  readonly owner: NodeId
  readonly cost: number
}

interface Waiter {
  readonly order: number
  readonly sinceMs: number
  readonly endMs: number
  /** Its places by the id of their key. */
  readonly places: Map<string, { readonly key: WaitKey; readonly place: Place }>
  /** The keys that have refused it, by id, and what has become of its place; see `PLACE_KEPT_MS_MAX`. */
  readonly refusedBy: Map<string, 'kept' | 'given-up' | 'kept-to-the-end'>
  readonly alarm: Alarm
}

/** What a refusal means for a check that can wait. */
interface Obstacles {
  /** How long it has to wait at least. Infinite if waiting does not help. */
  readonly waitMs: number
  /** `limit`: the one that refuses. Undefined for a block. */
  readonly refusals: readonly {
    readonly id: string
    readonly answer: Answer
    readonly limit: LimitPolicy | undefined
  }[]
}

/**
 * Holds checks until their limits have room, and lets them pass in the order of their arrival.
 *
 * A check has a place in the queue of each key that keeps it waiting. It is decided again when no earlier
 * check waits at any of its keys. All queues have the same order, so checks cannot wait for each
 * other in a circle. A check holds no tokens while it waits.
 */
export class WaitingRoom {
  readonly #driver: Driver
  readonly #queues = new Map<string, WaitingLine>()
  readonly #waiters = new Set<Waiter>()
  readonly #otherNodes: OldestWaiters
  #lastOrder = 0
  #isClosed = false

  constructor(driver: Driver, queries: Pick<ClusterQueries, 'ask' | 'answer'>) {
    this.#driver = driver
    this.#otherNodes = new OldestWaiters({
      self: driver.core.replica.membership.self.id,
      queries,
      ownSinceMs: (id) => this.#queues.get(id)?.first?.sinceMs,
      nowMs: () => driver.timeMs(),
      onDefect: driver.onDefect,
    })
  }

  /** Resolves when the check is allowed, or as soon as it is clear that it will not be in time. */
  async hold(check: HeldCheck): Promise<Verdict | Rejection> {
    const sinceMs = this.#driver.timeMs()
    const endMs = sinceMs + check.maxWaitMs
    const alarm = new Alarm()
    check.signal?.addEventListener('abort', alarm.ring)
    const order = ++this.#lastOrder
    const waiter: Waiter = {
      order,
      sinceMs,
      endMs,
      places: new Map(),
      refusedBy: new Map(),
      alarm,
    }
    this.#waiters.add(waiter)
    try {
      return await this.#wait(check, waiter)
    } finally {
      check.signal?.removeEventListener('abort', alarm.ring)
      this.#waiters.delete(waiter)
      this.#keepPlaces(waiter, [])
    }
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Refuses all checks that wait, and holds no more. Their callers can ask another node. */
  close(): void {
    this.#isClosed = true
    for (const { alarm } of this.#waiters) alarm.ring()
  }

  async #wait(check: HeldCheck, waiter: Waiter): Promise<Verdict | Rejection> {
    for (let round = 0; !check.signal?.aborted && (round === 0 || !this.#isClosed); round++) {
      const group = check.prepare(Math.min(this.#leftMs(waiter), SLOT_AHEAD_MS))
      if ('code' in group) return group
      const keys = this.#keysOf(group)
      // Later checks must not pass while a new one waits for the answer of another node.
      const awaited = <Value>(value: Promise<Value>) => {
        if (round === 0) this.#keepPlaces(waiter, keys)
        return value
      }

      // 1. Is an earlier check waiting for one of its keys?
      const asking = this.#askOtherNodes(keys, waiter)
      const othersSinceMs =
        asking instanceof Promise ? await this.#untilEnd(awaited(asking), waiter, check) : asking
      if (check.signal?.aborted) break
      const behind = keys.filter((key, at) => {
        const isOlderElsewhere =
          (othersSinceMs?.[at] ?? Infinity) < waiter.sinceMs - ORDER_TOLERANCE_MS
        return isOlderElsewhere || this.#isBehind(key, waiter)
      })
      if (behind.length > 0) {
        // Its queues know nothing about its other steps. So it asks them once, after a first short sleep.
        const hasOtherSteps = group.checks.length > 1 || keys.length > 1
        if (hasOtherSteps && round === 1) {
          const probed = await check.decide(group, { isProbe: true, isProvisional: true })
          if (this.#obstaclesOf(probed).waitMs > this.#leftMs(waiter)) break
          continue
        }
        if (!this.#queueBehind(waiter, keys, behind)) break
        const pollMs = this.#turnPollMs(waiter, behind)
        await waiter.alarm.sleep(
          hasOtherSteps && round === 0 ? Math.min(QUICK_POLL_MS, pollMs) : pollMs,
        )
        continue
      }

      // 2. It is its turn. Do its limits have room?
      const isLikelyRefused = (step: CheckRequest) =>
        waiter.refusedBy.has(this.#keyOf(step)?.id ?? '')
      const deciding = check.decide(group, {
        isProvisional: true,
        isLikelyRefused,
        maxWaitMs: check.maxWaitMs,
        awaitsPermits: this.#awaitsPermits,
      })
      const verdict = deciding instanceof Promise ? await awaited(deciding) : deciding
      if (check.signal?.aborted) {
        verdict.undo()
        break
      }
      const [result] = verdict.results
      if (result?.type !== 'answer' || result.allowed || keys.length === 0) {
        this.#pass(waiter, verdict)
        return verdict
      }

      // 3. It waits for the keys that have refused it, if they can have room in time.
      const obstacles = this.#obstaclesOf(verdict)
      if (obstacles.waitMs > check.maxWaitMs) return this.#refuse(check, waiter, true)
      if (obstacles.waitMs > this.#leftMs(waiter) || !this.#queueRefused(waiter, keys, obstacles))
        break
      await waiter.alarm.sleep(roomPollMs(obstacles.waitMs))
    }
    return this.#refuse(check, waiter, false)
  }

  /**
   * The last verdict, which takes nothing. It blocks or drains a key only if the check `isHopeless`: its
   * limits would have refused it without any queue. Otherwise one check too many would end the wait of all
   * before it.
   */
  async #refuse(
    check: HeldCheck,
    waiter: Waiter,
    isHopeless: boolean,
  ): Promise<Verdict | Rejection> {
    let turnMs = this.#turnMs(waiter)
    const queuedAt = new Set(waiter.places.keys())
    this.#keepPlaces(waiter, [])
    const group = check.prepare(0)
    if ('code' in group) return group
    // A full queue has one free place soon. If it named that time, all refused callers would ask for each place.
    for (const { id, cost } of this.#keysOf(group)) {
      const queue = this.#queues.get(id)
      if (queue === undefined || queue.length < KEY_WAITERS_MAX) continue
      turnMs = Math.max(turnMs, queue.earliestMs({ order: waiter.order, cost }))
      queuedAt.add(id)
    }
    const turnInMs = Math.max(QUICK_POLL_MS, Math.ceil(turnMs - this.#driver.timeMs()))
    const queued = group.checks.findIndex((one) => {
      return this.#keysOf({ checks: [one] }).some(({ id }) => queuedAt.has(id))
    })
    const { maxWaitMs } = check
    const verdict = await check.decide(group, {
      isProbe: true,
      isProvisional: !isHopeless,
      maxWaitMs,
      awaitsPermits: this.#awaitsPermits,
    })
    const results = verdict.results.map((result) => {
      return result.type === 'answer' ? notInTurn(result, turnInMs, queued) : result
    })
    return { ...verdict, results }
  }

  #obstaclesOf({ results: [result], rules }: Verdict): Obstacles {
    const refusals = rules.flatMap(({ isEnforced, steps, block, check }) => {
      if (!isEnforced) return []
      const idOf = (request: CheckRequest) => this.#keyOf(request)?.id ?? ''
      const ofLimits = steps.flatMap(({ request, result: answer, isRefused }) => {
        if (!isRefused || answer?.type !== 'answer') return []
        return { id: idOf(request), answer, limit: this.#limitOf(request, answer) }
      })
      if (block === undefined) return ofLimits
      const answer = { ...block, retryAfterMs: block.resetMs }
      return [...ofLimits, { id: idOf(check.request), answer, limit: undefined }]
    })
    // A permit can return at any time, long before it expires.
    const waits = refusals.map(({ answer, limit }) => {
      return limit?.algorithm?.type === 'concurrency' ? QUICK_POLL_MS : answer.retryAfterMs
    })
    for (const { allowed, reason, retryAfterMs } of result?.type === 'answer'
      ? (result.each ?? [result])
      : []) {
      if (!allowed && reason === 'key_missing') waits.push(Infinity)
      // A limit of 0 may expire.
      if (!allowed && reason === 'blocked') waits.push(retryAfterMs)
    }
    return { waitMs: Math.max(1, ...waits), refusals }
  }

  /** Gives the check a place behind earlier ones. False if it gets none, or its turn comes too late. */
  #queueBehind(waiter: Waiter, keys: readonly WaitKey[], behind: readonly WaitKey[]): boolean {
    const ids = behind.map(({ id }) => id)
    const turnMs = this.#turnMs(waiter)
    const waitMs = turnMs === 0 ? Infinity : turnMs - this.#driver.timeMs()
    if (!this.#keepPlaces(waiter, placesToKeep(waiter, keys, ids, waitMs))) return false
    return this.#leftMs(waiter) > 0 && this.#turnMs(waiter) <= waiter.endMs
  }

  /** Gives the check a place at each key that has refused it. False if it gets none. */
  #queueRefused(
    waiter: Waiter,
    keys: readonly WaitKey[],
    { waitMs, refusals }: Obstacles,
  ): boolean {
    const { refusedBy } = waiter
    const longest = refusals
      .filter(({ answer }) => answer.retryAfterMs >= waitMs)
      .map(({ id }) => id)
    for (const { id } of refusals) {
      const isAgain = refusedBy.get(id) === 'given-up' && longest.includes(id)
      if (isAgain || !refusedBy.has(id)) refusedBy.set(id, isAgain ? 'kept-to-the-end' : 'kept')
    }
    const needed = waitMs <= PLACE_KEPT_MS_MAX ? refusals.map(({ id }) => id) : longest
    if (!this.#keepPlaces(waiter, placesToKeep(waiter, keys, needed, waitMs))) return false
    for (const { id, answer, limit } of refusals) {
      const place = waiter.places.get(id)?.place
      if (place && limit)
        this.#queues.get(id)?.onRefused(place, answer, limit, this.#driver.timeMs())
    }
    return true
  }

  /** The check is decided. Those behind it follow together if the tokens that are left are enough. */
  #pass(waiter: Waiter, { rules }: Verdict): void {
    const held = new Set(waiter.places.keys())
    for (const [id, { place }] of waiter.places) this.#queues.get(id)?.remove(place)
    for (const { request, result } of held.size === 0 ? [] : rules.flatMap(({ steps }) => steps)) {
      const id = this.#keyOf(request)?.id ?? ''
      if (held.has(id) && result?.type === 'answer') this.#queues.get(id)?.release(result.remaining)
    }
  }

  /** Gives the check places at exactly these keys. False if it gets none, because too many wait. */
  #keepPlaces(waiter: Waiter, keys: readonly WaitKey[]): boolean {
    const { places, order, sinceMs, alarm } = waiter
    for (const [id, { key, place }] of places) {
      if (keys.some((kept) => kept.id === id)) continue
      places.delete(id)
      const queue = this.#queues.get(id)
      const isBehind = (queue?.first?.order ?? order) < order
      queue?.remove(place)
      if (queue?.length === 0) this.#queues.delete(id)
      if (!isBehind) void this.#otherNodes.exchange(id, key.owner)
    }
    const isNew = places.size === 0 && keys.length > 0
    if (this.#isClosed) return false
    if (isNew && this.#waiters.size > WAITERS_MAX) return false
    for (const key of keys) {
      const queue = this.#queues.get(key.id) ?? new WaitingLine()
      const known = places.get(key.id)?.place
      if (known !== undefined) {
        queue.hold(known)
        continue
      }
      if (queue.length >= KEY_WAITERS_MAX) return false
      const place = { order, sinceMs, cost: key.cost, wake: alarm.ring }
      places.set(key.id, { key, place })
      this.#queues.set(key.id, queue)
      queue.add(place)
      if (queue.first === place) void this.#otherNodes.exchange(key.id, key.owner)
    }
    return true
  }

  /** Whether an earlier check of this node waits for the key. */
  #isBehind({ id }: WaitKey, { order, places }: Waiter): boolean {
    const queue = this.#queues.get(id)
    const place = places.get(id)?.place
    return (queue?.first?.order ?? order) < order && !(place && queue?.isReleased(place))
  }

  /** The earliest time at which the check can pass, as far as its queues know. */
  #turnMs({ places }: Waiter): number {
    const times = [...places].map(([id, { place }]) => this.#queues.get(id)?.earliestMs(place) ?? 0)
    return Math.max(0, ...times)
  }

  /**
   * A check of this node wakes the next one, but one of another node cannot. The first check of a queue
   * also has to repeat to the owner that it still waits.
   */
  #turnPollMs(waiter: Waiter, behind: readonly WaitKey[]): number {
    const leftMs = this.#leftMs(waiter)
    if (!behind.some((key) => this.#isBehind(key, waiter))) return Math.min(QUICK_POLL_MS, leftMs)
    const isFirst = [...waiter.places.values()].some(({ key }) => !this.#isBehind(key, waiter))
    return isFirst ? Math.min(SLOW_POLL_MS, leftMs) : leftMs
  }

  /** For each key, since when the oldest check of another node waits. */
  #askOtherNodes(keys: readonly WaitKey[], waiter: Waiter) {
    const asking = keys.map((key) => {
      return this.#isBehind(key, waiter) ? undefined : this.#otherNodes.exchange(key.id, key.owner)
    })
    const isWaiting = asking.some((one) => one instanceof Promise)
    return isWaiting ? Promise.all(asking) : (asking as (number | undefined)[])
  }

  /** Does not wait for an owner after the end of the check's time. */
  async #untilEnd<Value>(asking: Promise<Value>, waiter: Waiter, { signal }: HeldCheck) {
    const alarm = new Alarm()
    signal?.addEventListener('abort', alarm.ring)
    const value = await Promise.race([
      asking,
      alarm.sleep(Math.max(QUICK_POLL_MS, this.#leftMs(waiter))),
    ])
    signal?.removeEventListener('abort', alarm.ring)
    alarm.ring()
    return value
  }

  #leftMs({ endMs }: Waiter): number {
    return Math.max(0, endMs - this.#driver.timeMs())
  }

  /** Rules in shadow mode keep no check waiting. */
  #keysOf({ checks }: CheckGroup): WaitKey[] {
    return checks.flatMap((check) => {
      if (check.type !== 'counted' || check.matched.rule.mode === 'shadow') return []
      const { request } = check
      const inRegion = this.#driver.book.regionCounters.get(request.rule)
      const steps = inRegion === undefined ? [request] : [request, { ...request, rule: inRegion }]
      return request.cost === 0 ? [] : steps.flatMap((step) => this.#keyOf(step) ?? [])
    })
  }

  #keyOf({ rule, key, cost }: CheckRequest): WaitKey | undefined {
    const { limiter, replica } = this.#driver.core
    const state = limiter.rule(rule)
    if (state === undefined) return undefined
    const { hi, lo } = state.hash(key)
    const { self } = replica.membership
    const owner = (state.isPerRegion ? replica.regions : replica.membership).placement.owner(hi)
    return { id: `${rule} ${hi} ${lo}`, owner: owner ?? self.id, cost }
  }

  readonly #awaitsPermits = (step: CheckRequest, refusal: Answer): boolean =>
    this.#limitOf(step, refusal)?.algorithm?.type === 'concurrency'

  /**
   * The limit that keeps the check waiting. The numbers of the answer describe the one with the fewest
   * tokens, but its waiting time may be that of a permit, which expires a little after its period.
   */
  #limitOf(
    { rule, limits }: CheckRequest,
    { limitIndex, retryAfterMs }: Answer,
  ): LimitPolicy | undefined {
    const all = limits ?? this.#driver.core.limiter.rule(rule)?.rule.limits ?? []
    const permits = all.find(({ algorithm, rate }) => {
      return algorithm?.type === 'concurrency' && retryAfterMs <= 2 * rate.periodMs
    })
    return permits ?? all[limitIndex]
  }
}

/** The keys at which a check keeps a place while it waits for those with these ids; see `PLACE_KEPT_MS_MAX`. */
function placesToKeep(
  { places, refusedBy }: Waiter,
  keys: readonly WaitKey[],
  ids: readonly string[],
  waitMs: number,
): WaitKey[] {
  return keys.filter(({ id }) => {
    if (ids.includes(id)) return true
    const state = refusedBy.get(id)
    if (state === undefined) return false
    if (state === 'kept-to-the-end') return true
    if (waitMs <= PLACE_KEPT_MS_MAX) return places.has(id)
    refusedBy.set(id, 'given-up')
    return false
  })
}

/**
 * The refusal of a check whose turn comes in `turnInMs`, even if its limits have room before.
 * `queued`: the index of the rule at which it has waited, or -1.
 */
function notInTurn(answer: RuleAnswer, turnInMs: number, queued: number): RuleAnswer {
  const { allowed, reason, retryAfterMs, each } = answer
  if (reason === 'key_missing' || (!allowed && retryAfterMs >= turnInMs)) return answer
  if (!allowed) return { ...answer, retryAfterMs: turnInMs }
  const refusal = {
    allowed: false,
    reason: 'over_limit',
    retryAfterMs: turnInMs,
    delayMs: undefined,
  } as const
  if (each === undefined) return { ...answer, ...refusal }
  const { rule, matched } = each[queued] ?? enforcedAnswer(each)
  return combineRules(
    each.map((one) =>
      one.rule === rule && one.matched === matched ? { ...one, ...refusal } : one,
    ),
  )
}

/** When to ask again if the limits have room in `waitMs`: early enough for a slot, if they give one. */
function roomPollMs(waitMs: number): number {
  return Math.min(SLOW_POLL_MS, waitMs > SLOT_AHEAD_MS ? waitMs - SLOT_AHEAD_MS / 2 : waitMs)
}

/** Lets a check sleep until a time has passed, or until something concerns it. */
class Alarm {
  #wake: (() => void) | undefined

  /** Ends the sleep. Without one, it does nothing: the check looks around before it sleeps again. */
  readonly ring = (): void => this.#wake?.()

  sleep(ms: number): Promise<undefined> {
    return new Promise((resolve) => {
      const timer = setTimeout(this.ring, ms)
      this.#wake = () => {
        clearTimeout(timer)
        this.#wake = undefined
        resolve(undefined)
      }
    })
  }
}
