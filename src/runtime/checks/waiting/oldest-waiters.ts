import type { NodeId } from '../../../../crdt/node-id.ts'
import { type ClusterQueries, defineQuery } from '../../cluster/cluster-queries.ts'
import { isNumber, isText, listOf, orNull, withFields } from '../../cluster/node-reports.ts'
import type { OnDefect } from '../../defects.ts'

// Each node has its own queues. To keep an order between them, a node tells the owner of a key since
// when its first check waits for that key, and learns the same about the other nodes. The owner keeps
// this only for a moment, so a new owner knows it again after the next questions.

/** A node repeats its time while it waits. If it stops, for example because it is dead, others go on. */
const KEPT_MS = 1_000
/** After an owner has not answered, each node keeps only its own order for this time. */
const SILENCE_MS = 2_000
/** So many ids of keys fit into one message. */
const QUESTION_KEYS_MAX = 400
/** The keys for which an owner knows waiting nodes. Further keys have no order between nodes. */
const KEYS_MAX = 100_000

interface OwnWaiter {
  readonly key: string
  /** Null if no check of the node waits for the key. */
  readonly sinceMs: number | null
}

/** The report has one time for each key: that of the oldest check at another node, or null. */
const WAITERS = defineQuery({
  subject: 'waiters',
  isQuestion: withFields<{ readonly node: string; readonly keys: readonly OwnWaiter[] }>({
    node: isText,
    keys: listOf(withFields<OwnWaiter>({ key: isText, sinceMs: orNull(isNumber) })),
  }),
  isReport: listOf(orNull(isNumber)),
  timeoutMs: 400,
})

export interface OldestWaitersDependencies {
  readonly self: NodeId
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  /** Since when the first check of this node waits for the key. Undefined if none does. */
  readonly ownSinceMs: (key: string) => number | undefined
  readonly nowMs: () => number
  /** Default: a defect ends the process. */
  readonly onDefect?: OnDefect
}

type Listener = (sinceMs: number | undefined) => void

/** Finds out since when checks of other nodes wait for a key. */
export class OldestWaiters {
  readonly #dependencies: OldestWaitersDependencies
  /** For the keys that this node owns: what each node has said last. */
  readonly #known = new Map<string, Map<string, { sinceMs: number; toldMs: number }>>()
  /** By owner: the keys for its next question. Each owner gets one question at a time. */
  readonly #unasked = new Map<NodeId, Map<string, Listener[]>>()
  readonly #silentUntilMs = new Map<NodeId, number>()
  #prunedMs = 0

  constructor(dependencies: OldestWaitersDependencies) {
    this.#dependencies = dependencies
    dependencies.queries.answer(WAITERS, ({ node, keys }) => {
      return keys.map((waiter) => this.#exchange(node, waiter) ?? null)
    })
  }

  /**
   * Tells the owner about the first check of this node, and returns since when the oldest check of
   * another node waits. Undefined if there is none, or the owner does not answer.
   */
  exchange(key: string, owner: NodeId): number | undefined | Promise<number | undefined> {
    const { self, nowMs, onDefect } = this.#dependencies
    if (owner === self) return this.#exchange(self, this.#ownWaiter(key))
    if (nowMs() < (this.#silentUntilMs.get(owner) ?? 0)) return undefined
    this.#silentUntilMs.delete(owner)
    const unasked = this.#unasked.get(owner) ?? new Map<string, Listener[]>()
    if (!this.#unasked.has(owner)) {
      this.#unasked.set(owner, unasked)
      queueMicrotask(() => this.#askUntilDone(owner, unasked).catch(onDefect))
    }
    const listeners = unasked.get(key) ?? []
    unasked.set(key, listeners)
    return new Promise((resolve) => listeners.push(resolve))
  }

  async #askUntilDone(owner: NodeId, unasked: Map<string, Listener[]>): Promise<void> {
    const { self, queries, nowMs } = this.#dependencies
    while (unasked.size > 0) {
      const asked = [...unasked].slice(0, QUESTION_KEYS_MAX)
      for (const [key] of asked) unasked.delete(key)
      const question = { node: self, keys: asked.map(([key]) => this.#ownWaiter(key)) }
      const isSilent = this.#silentUntilMs.has(owner)
      const [report] = isSilent ? [] : (await queries.ask(WAITERS, question, owner)).reports
      if (report === undefined) this.#onSilence(owner, nowMs())
      for (const [at, [, listeners]] of asked.entries()) {
        for (const listener of listeners) listener(report?.value[at] ?? undefined)
      }
    }
    this.#unasked.delete(owner)
  }

  /** An owner that has ended is never asked again, so its entry is removed here. */
  #onSilence(owner: NodeId, nowMs: number): void {
    for (const [other, untilMs] of this.#silentUntilMs)
      if (untilMs <= nowMs) this.#silentUntilMs.delete(other)
    this.#silentUntilMs.set(owner, nowMs + SILENCE_MS)
  }

  #ownWaiter(key: string): OwnWaiter {
    return { key, sinceMs: this.#dependencies.ownSinceMs(key) ?? null }
  }

  /** Runs at the owner of the key. */
  #exchange(node: string, { key, sinceMs }: OwnWaiter): number | undefined {
    const nowMs = this.#dependencies.nowMs()
    if (Math.abs(nowMs - this.#prunedMs) > KEPT_MS) this.#prune(nowMs)
    const nodes = this.#known.get(key) ?? new Map()
    nodes.delete(node)
    const others = [...nodes.values()].filter(({ toldMs }) => nowMs - toldMs <= KEPT_MS)
    if (sinceMs !== null) nodes.set(node, { sinceMs, toldMs: nowMs })
    if (nodes.size === 0) this.#known.delete(key)
    else if (this.#known.size < KEYS_MAX) this.#known.set(key, nodes)
    return others.length === 0 ? undefined : Math.min(...others.map((other) => other.sinceMs))
  }

  #prune(nowMs: number): void {
    this.#prunedMs = nowMs
    for (const [key, nodes] of this.#known) {
      for (const [node, { toldMs }] of nodes) if (nowMs - toldMs > KEPT_MS) nodes.delete(node)
      if (nodes.size === 0) this.#known.delete(key)
    }
  }
}
