import type { ServerResponse } from 'node:http'
import { setImmediate as afterOtherEvents } from 'node:timers/promises'
import { vi } from 'vitest'
import { type Random, seededRandom } from '../../cluster/random.ts'
import { isBlock } from '../../src/control/managed/blocks.ts'
import { LimitEditor } from '../../src/control/managed/limit-editor.ts'
import { buildDataServer } from '../../src/protocols/http/data-server.ts'
import { parseRulesValue } from '../../src/rules/loading/load.ts'
import { buildServers } from '../support/http/http-servers.ts'
import { MemoryNode } from '../support/in-process/memory-node.ts'
import { memoryLimits } from '../support/limits/memory-limits.ts'
import {
  type Client,
  type EnvoyReply,
  type EnvoyRequest,
  KEEPING_NODE,
  type Reply,
  type Subject,
} from './client.ts'
import type { Limit } from './limit.ts'
import type { Nodes } from './random-sequences.ts'
import type { RuleDefinition } from './rules.ts'

const START_MS = 1_700_000_000_000
const YEAR_MS = 365 * 24 * 3_600_000

/** Between two requests, for half of the sequences. The others ask at once. */
const GAP_MAX_MS = 600

/** While checks are held, time passes in such steps. */
const STEP_MS = 10

/** Turns of the event loop in which a request reaches the node, or an answer the client. */
const TURNS = 4

/** A server takes much longer to build than a sequence to play. So one serves the present node. */
const { dependencies, node: firstNode } = buildServers()
let present = firstNode
let lastResponse: ServerResponse | undefined

function ofPresentNode<Name extends 'checks' | 'status'>(name: Name): MemoryNode[Name] {
  return new Proxy({} as MemoryNode[Name], {
    get(_, property) {
      const value = Reflect.get(present[name], property)
      return typeof value === 'function' ? value.bind(present[name]) : value
    },
  })
}

const server = buildDataServer(
  { ...dependencies, checks: ofPresentNode('checks'), status: ofPresentNode('status') },
  {},
)
await server
  .addHook('onRequest', (_, reply, done) => {
    lastResponse = reply.raw
    done()
  })
  .ready()

/**
 * Asks a node of its own in virtual time, so that pauses take no time. The seed determines the time.
 * It replaces the timers of the process until it is closed, so only one can be open.
 */
export class MemoryClient implements Client {
  readonly hasVirtualTime = true
  readonly forwards = false
  readonly #node: MemoryNode
  readonly #random: Random
  readonly #gapMaxMs: number
  #editor: LimitEditor | undefined
  #limitsId = ''
  #held = 0

  constructor(rules: readonly RuleDefinition[], seed: number) {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    const byName = new Map(rules.map((rule) => [rule.name, rule]))
    const book = parseRulesValue({ version: 1, rules: [...byName.values()] })
    this.#node = new MemoryNode(book, { keysMax: 100 })
    this.#node.nowMs = START_MS + ((seed * 7_919_317) % YEAR_MS)
    this.#random = seededRandom(seed)
    this.#gapMaxMs = seed % 2 === 0 ? 0 : GAP_MAX_MS
    present = this.#node
  }

  get nowMs(): number {
    return this.#node.nowMs
  }

  regionOf(): string {
    return ''
  }

  async pause(ms: number): Promise<void> {
    const endMs = this.nowMs + ms
    const held = this.#held
    do {
      const stepMs = Math.min(endMs - this.nowMs, held > 0 ? STEP_MS : ms)
      this.#node.nowMs += stepMs
      vi.advanceTimersByTime(stepMs)
      for (let turn = 0; held > 0 && turn < TURNS; turn++) await afterOtherEvents()
    } while (this.nowMs < endMs && this.#held === held)
  }

  nextGapMs(): number {
    return 2 + this.#random.nextInt(this.#gapMaxMs + 1)
  }

  async ask(action: string, body: object): Promise<Reply> {
    if (action !== 'reset') return this.#post(action, body, {})
    return this.#timed(await this.#node.adjust('reset', body as Subject)) as Reply
  }

  async hold(
    action: string,
    body: object,
    _: number,
    signal: AbortSignal,
  ): Promise<Reply | undefined> {
    this.#held += 1
    try {
      const reply = this.#post(action, body, { 'weir-wait': 'true' })
      await afterOtherEvents()
      // Without a socket, this is how the server sees a closed connection.
      const response = lastResponse
      signal.addEventListener('abort', () => response?.destroy())
      return await reply
    } catch (error) {
      if (signal.aborted) return undefined
      throw error
    } finally {
      this.#held -= 1
    }
  }

  async call(request: EnvoyRequest, node: number): Promise<EnvoyReply> {
    const variables =
      node === KEEPING_NODE ? { STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT: 'false' } : {}
    return this.#timed(await this.#node.envoyLimits(variables).shouldRateLimit(request))
  }

  async awaitOwners(): Promise<readonly number[]> {
    // The node owns all keys.
    return []
  }

  async setLimits(subject: Subject, limits: readonly Limit[] | undefined): Promise<boolean> {
    const options = { author: '' }
    this.#editor ??= new LimitEditor(memoryLimits(this.#node))
    const editor = this.#editor
    const remove = () => editor.remove(this.#limitsId, options)
    if (limits === undefined) {
      // A block may cover other limits.
      while (editor.get(this.#limitsId) !== undefined) await remove()
      return true
    }
    const edited = await editor.set({ ...subject, limits }, options)
    if (edited.type === 'refused') throw new Error(edited.detail)
    this.#limitsId = edited.limit?.id ?? ''
    if (isBlock(edited.limit?.limits) && !isBlock(limits)) await remove()
    return true
  }

  close(): void {
    vi.useRealTimers()
  }

  async #post(action: string, payload: object, headers: Record<string, string>): Promise<Reply> {
    const request = { method: 'POST', url: `/v1/${action}`, payload, headers } as const
    const response = await server.inject(request)
    return this.#timed(response.json()) as Reply
  }

  /** Times in answers are rounded. */
  #timed(answer: object): EnvoyReply {
    return { ...answer, atMs: { min: this.nowMs - 1, max: this.nowMs + 1 } }
  }
}

/** One node, whose settings for Envoy depend on the number by which it is asked. */
export const VIRTUAL_NODES: Nodes = {
  count: KEEPING_NODE + 1,
  newClient: (rules, seed) => new MemoryClient(rules, seed),
}
