import { type Random, seededRandom } from '../../cluster/random.ts'
import { LimitEditor } from '../../src/control/managed/limit-editor.ts'
import { parseRulesValue } from '../../src/rules/load.ts'
import type { RuleBook } from '../../src/rules/rule-book.ts'
import { memoryLimits } from '../support/memory-limits.ts'
import { MemoryNode } from '../support/memory-node.ts'
import type { KeyClient, Reply } from './key-client.ts'
import type { Limit } from './limit.ts'
import { RULES } from './rules.ts'

const BOOKS = new Map(
  RULES.map((rule) => [rule.name, parseRulesValue({ version: 1, rules: [rule] })] as const),
)

const START_MS = 1_700_000_000_000
const YEAR_MS = 365 * 24 * 3_600_000

/** Between two requests, for half of the keys. The others ask at once. */
const DELAY_MAX_MS = 600

interface Fields {
  readonly cost?: number
  readonly limits?: readonly Limit[] | undefined
  readonly reservation?: string
}

/** Asks a node of its own in virtual time, so that pauses take no time. The seed determines the time. */
export class MemoryKeyClient implements KeyClient {
  readonly #node: MemoryNode
  readonly #editor: LimitEditor
  readonly #subject: { readonly rule: string; readonly key: string }
  readonly #random: Random
  readonly #delayMaxMs: number
  #limitsId = ''
  reply: Reply | undefined

  constructor(rule: string, key: string, seed: number) {
    this.#subject = { rule, key }
    this.#node = new MemoryNode(BOOKS.get(rule) as RuleBook, { keysMax: 100 })
    this.#node.nowMs = START_MS + ((seed * 7_919_317) % YEAR_MS)
    this.#random = seededRandom(seed)
    this.#delayMaxMs = seed % 2 === 0 ? 1 : DELAY_MAX_MS
    this.#editor = new LimitEditor(memoryLimits(this.#node))
  }

  get nowMs(): number {
    return this.#node.nowMs
  }

  async pause(ms: number): Promise<void> {
    this.#node.nowMs += ms
  }

  async ask(action: string, fields: object): Promise<Reply> {
    this.#node.nowMs += this.#random.nextInt(this.#delayMaxMs)
    const min = this.nowMs
    this.#node.nowMs += 1
    const answer = await this.#send(action, fields)
    this.#node.nowMs += 1
    this.reply = { ...answer, atMs: { min, max: this.nowMs } } as Reply
    return this.reply
  }

  async #send(action: string, { cost = 1, reservation = '', ...fields }: Fields): Promise<object> {
    const check = { ...this.#subject, ...fields, cost }
    switch (action) {
      case 'reserve': {
        const result = await this.#node.reserve(check)
        if (result.type !== 'reserved') return result
        return { ...result.answer, reservation: result.id, expiresInMs: result.expiresInMs }
      }
      case 'settle': {
        const result = await this.#node.settle(reservation, cost)
        return result.type === 'settled' ? { ...result.answer, again: result.again } : result
      }
      case 'check':
        return this.#node.check(check)
      default:
        return this.#node.adjust(action === 'penalty' ? 'penalise' : (action as 'refund'), check)
    }
  }

  async setLimits(limits: readonly Limit[] | undefined): Promise<boolean> {
    const options = { author: '' }
    if (limits === undefined) {
      await this.#editor.remove(this.#limitsId, options)
      return true
    }
    const edited = await this.#editor.set({ ...this.#subject, limits }, options)
    if (edited.type === 'refused') throw new Error(edited.detail)
    this.#limitsId = edited.limit?.id ?? ''
    return true
  }
}
