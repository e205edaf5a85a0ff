import { QUERY_BODY_BYTES_MAX } from '../../../../cluster/wire/resource-limits.ts'
import type { Refusal } from './refusal.ts'

const REFUSALS_MAX = 1_000
/** Bytes that are reserved for the rest of a page, besides its refusals. */
const FRAME_BYTES = 100

/** After a longer pause, a refusal of a key begins a new series, with a new `since`. */
export const PAUSE_MS = 300_000

/** A page of the refusals of one node. */
export interface RefusalPage {
  /** The position behind the last refusal. It is higher than all positions before a restart. */
  readonly next: number
  readonly refusals: readonly Refusal[]
}

/** Keeps the last refusals, so that operators can follow them. */
export class RefusalHistory {
  readonly #refusals: Refusal[] = []
  #next: number

  /** `startMs`: the present time, so that positions are higher than those of an earlier run. */
  constructor(startMs: number) {
    this.#next = Math.floor(startMs)
  }

  add(refusal: Refusal): void {
    const { rule, key_hash: hash, time } = refusal
    const former = hash === undefined ? undefined : this.lastOf(rule, hash)
    const isPause = former && Date.parse(time) - Date.parse(former.time) > PAUSE_MS
    this.#refusals.push({ ...refusal, since: (!isPause && former?.since) || time })
    this.#next += 1
    if (this.#refusals.length > REFUSALS_MAX) this.#refusals.shift()
  }

  /** Returns the refusals from the position `from`, as many as fit into a message. */
  after(from: number, accepts: (refusal: Refusal) => boolean): RefusalPage {
    const firstPosition = this.#next - this.#refusals.length
    const refusals: Refusal[] = []
    let bytesLeft = QUERY_BODY_BYTES_MAX - FRAME_BYTES
    for (let position = Math.max(from, firstPosition); position < this.#next; position++) {
      const refusal = this.#refusals[position - firstPosition] as Refusal
      if (!accepts(refusal)) continue
      bytesLeft -= Buffer.byteLength(JSON.stringify(refusal)) + 1
      if (bytesLeft < 0) return { next: position, refusals }
      refusals.push(refusal)
    }
    return { next: this.#next, refusals }
  }

  lastOf(rule: string, hash: string): Refusal | undefined {
    return this.#refusals.findLast((one) => one.rule === rule && one.key_hash === hash)
  }

  /** The refused keys of a rule, the latest first. */
  keysOf(rule: string): string[] {
    return this.#refusals.flatMap((one) => (one.rule === rule ? (one.key ?? []) : [])).reverse()
  }

  /** Returns the position at which the last `count` refusals begin. */
  positionOfLast(count: number): number {
    return this.#next - Math.min(count, this.#refusals.length)
  }
}
