import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { ClientAnswer } from '../observer.ts'
import type { Simulation } from '../simulation.ts'
import { type Correction, CorrectionClient } from './corrections.ts'

/**
 * One stream of checks of one rule, as data. The workload of a run is a list of flows. Times are in
 * milliseconds and count from when the cluster is ready.
 */
export interface Flow {
  readonly rule: string
  readonly keys: KeySet
  readonly fromMs: number
  readonly untilMs: number
  readonly arrivals: ArrivalPattern
  /**
   * The nodes that clients ask: any node, one fixed node for each key, or the listed nodes. If a
   * client's node is down, the client asks another one.
   */
  readonly origins: 'anywhere' | 'sticky' | readonly NodeId[]
  /** Tokens of a check, drawn uniformly between two bounds. Default: 1. */
  readonly cost?: { readonly min: number; readonly max: number }
  /** How long clients wait for an answer, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number
  /** How long the work of a check may wait for its slot. Default: it starts now or never. */
  readonly maxWaitMs?: number
  /** While the limit is lowered, `low` is refused first. Default: normal. */
  readonly priority?: 'low'
  /** Refunds, penalties, drains and settlements; see `corrections.ts`. Default: none. */
  readonly corrections?: readonly Correction[]
}

/** The keys `name-0`, `name-1`, …; if there is only one key, `name` itself. */
export interface KeySet {
  readonly name: string
  readonly count: number
  /** Zipf distribution: the k-th key gets 1/k of the checks of the first one. Default: uniform. */
  readonly zipf?: boolean
}

/** The first `max` keys. */
export function keyNames({ name, count }: KeySet, max = count): string[] {
  if (count === 1) return [name]
  return Array.from({ length: Math.min(count, max) }, (_, index) => `${name}-${index}`)
}

export type ArrivalPattern =
  /** An open loop: one check every `everyMs` on average, with random intervals. */
  | { readonly type: 'steady'; readonly everyMs: number }
  /** An open loop: this many checks at once, repeated every `everyMs`. */
  | { readonly type: 'bursts'; readonly checks: number; readonly everyMs: number }
  /** A closed loop: each client sends a check, waits for the answer, pauses, and repeats. */
  | { readonly type: 'clients'; readonly clients: number; readonly thinkMs: number }
  /** A closed loop of clients that respect `retryAfterMs`. */
  | { readonly type: 'polite'; readonly clients: number; readonly thinkMs: number }

/** Starts a flow. `readyMs` is the simulation's time from which the flow's times count. */
export function generateLoad(world: Simulation, flow: Flow, readyMs: number, random: Random): void {
  const generator = new LoadGenerator(world, flow, random)
  const fromMs = readyMs + flow.fromMs
  const untilMs = readyMs + flow.untilMs
  const { corrections = [] } = flow
  if (corrections.length > 0) {
    const corrector = new CorrectionClient(world, corrections, untilMs, random)
    world.addObserver({
      onAnswer: (clientAnswer) => corrector.onAnswer(clientAnswer, generator.isOwn(clientAnswer)),
    })
  }
  const { arrivals } = flow
  if (arrivals.type === 'clients' || arrivals.type === 'polite') {
    generateClosedLoop(world, generator, arrivals, { fromMs, untilMs, random })
    return
  }
  const checks = arrivals.type === 'bursts' ? arrivals.checks : 1
  const scheduleArrival = (atMs: number) => {
    if (atMs >= untilMs) return
    world.scheduleAt(atMs, () => {
      for (let sent = 0; sent < checks; sent++) generator.sendCheck()
      scheduleArrival(atMs + jitteredIntervalMs(arrivals, random))
    })
  }
  scheduleArrival(fromMs + random.nextInt(Math.ceil(arrivals.everyMs)))
}

/** Half to one and a half times the interval. Bursts have no jitter. */
function jitteredIntervalMs(
  { type, everyMs }: { readonly type: string; readonly everyMs: number },
  random: Random,
): number {
  if (type === 'bursts') return everyMs
  const micros = Math.max(1, Math.round(everyMs * 1_000))
  return (micros / 2 + random.nextInt(micros + 1)) / 1_000
}

function generateClosedLoop(
  world: Simulation,
  generator: LoadGenerator,
  { type, clients, thinkMs }: Extract<ArrivalPattern, { readonly clients: number }>,
  period: { readonly fromMs: number; readonly untilMs: number; readonly random: Random },
): void {
  const pending = new Set<number>()
  let isSending = false
  const scheduleRequest = (atMs: number) => {
    if (atMs >= period.untilMs) return
    world.scheduleAt(atMs, () => {
      isSending = true
      const id = generator.sendCheck()
      isSending = false
      if (id === undefined) scheduleRequest(world.nowMs + thinkMs)
    })
  }
  world.addObserver({
    // This runs before `onAnswer`, which an owner calls immediately.
    onRequest({ id }) {
      if (isSending) pending.add(id)
    },
    onAnswer({ id, answer }) {
      if (!pending.delete(id)) return
      const retryAfterMs = answer.type === 'answer' ? answer.retryAfterMs : 0
      scheduleRequest(world.nowMs + Math.max(thinkMs, type === 'polite' ? retryAfterMs : 0))
    },
  })
  for (let client = 0; client < clients; client++) {
    scheduleRequest(period.fromMs + period.random.nextInt(Math.max(1, Math.ceil(thinkMs))))
  }
}

/** Draws the key, the cost and the node of each check. */
class LoadGenerator {
  readonly #world: Simulation
  readonly #flow: Flow
  readonly #random: Random
  /** Sums of the weights 1/1 … 1/k, in millionths. */
  readonly #zipfSums: readonly number[]

  constructor(world: Simulation, flow: Flow, random: Random) {
    this.#world = world
    this.#flow = flow
    this.#random = random
    this.#zipfSums = flow.keys.zipf === true ? cumulativeZipfWeights(flow.keys.count) : []
  }

  /** Whether a client of this flow sent the check. */
  isOwn({ request, action = 'check' }: ClientAnswer): boolean {
    const { rule, keys } = this.#flow
    if (action !== 'check' || request.rule !== rule) return false
    return keys.count === 1 ? request.key === keys.name : request.key.startsWith(`${keys.name}-`)
  }

  /** Returns the check's id, or undefined if no node is alive. */
  sendCheck(): number | undefined {
    const index = this.#drawKeyIndex()
    const node = this.#drawNode(index)
    if (node === undefined) return undefined
    const { rule, keys, cost = { min: 1, max: 1 }, timeoutMs, maxWaitMs, priority } = this.#flow
    const key = keys.count === 1 ? keys.name : `${keys.name}-${index}`
    const tokens = cost.min + this.#random.nextInt(cost.max - cost.min + 1)
    return this.#world.sendRequest(node, {
      rule,
      key,
      cost: tokens,
      timeoutMs,
      maxWaitMs,
      priority,
    })
  }

  #drawKeyIndex(): number {
    const { count } = this.#flow.keys
    const total = this.#zipfSums.at(-1)
    if (total === undefined) return this.#random.nextInt(count)
    const drawn = this.#random.nextInt(total)
    return this.#zipfSums.findIndex((sum) => drawn < sum)
  }

  #drawNode(key: number): NodeId | undefined {
    const { listeningNodes, nodeIds } = this.#world
    const { origins } = this.#flow
    const listed = origins === 'anywhere' || origins === 'sticky' ? listeningNodes : origins
    const available =
      listed === listeningNodes
        ? listeningNodes
        : listed.filter((id) => listeningNodes.includes(id))
    if (origins === 'sticky') {
      const stickyNode = nodeIds[key % nodeIds.length]
      if (stickyNode !== undefined && listeningNodes.includes(stickyNode)) return stickyNode
    }
    const pool = available.length > 0 ? available : listeningNodes
    return pool[this.#random.nextInt(Math.max(1, pool.length))]
  }
}

function cumulativeZipfWeights(count: number): number[] {
  const sums: number[] = []
  for (let rank = 1, sum = 0; rank <= count; rank++) {
    sum += Math.round(1_000_000 / rank)
    sums.push(sum)
  }
  return sums
}
