import type { Reply } from './client.ts'
import type { KeyModel, KeyStep } from './key-model.ts'
import type { Check } from './sequence.ts'
import type { Range } from './usage-log.ts'

/** A node may repeat a refusal as it was, for half a second after it has arrived. This has a margin. */
export const REMEMBERED_MS = 1_000

interface Refusal {
  readonly key: KeyModel
  readonly node: number
  readonly untilMs: number
  /** How long its request has taken. */
  readonly tookMs: number
  isOutdated: boolean
}

/**
 * Which nodes may repeat a refusal from before the last use of its key. Its numbers are those of that
 * time, so a sequence asks such a node only when it has forgotten the refusal. A repeated refusal
 * without a use in between is compared like any other answer.
 */
export class RememberedRefusals {
  readonly #refusals: Refusal[] = []

  noteCheck({ node, maxWaitMs }: Check, steps: readonly KeyStep[], reply: Reply): void {
    for (const refusal of this.#refusals) {
      const drains = refusal.key.rule.drain_on_deny === true
      const isUsed = steps.some(({ key, cost }) => key === refusal.key && cost > 0)
      // A node drops its own refusal, unless the check goes past its cache.
      const isKept = node !== refusal.node || maxWaitMs !== undefined || drains
      refusal.isOutdated ||= isUsed && (reply.allowed || drains) && isKept
    }
    // A refused check also repeats the answer to an earlier step with cost 0.
    const isRemembered = reply.reason !== 'under_limit' || steps.some(({ cost }) => cost === 0)
    if (isRemembered) this.noteRefusal(steps, node, reply.atMs)
  }

  noteRefusal(steps: readonly KeyStep[], node: number, { min, max }: Range): void {
    const times = { untilMs: max + REMEMBERED_MS, tookMs: max - min }
    for (const { key } of steps) this.#refusals.push({ key, node, ...times, isOutdated: false })
  }

  /**
   * A node counts the times of a refusal from when it has asked the owner. So a repeated one looks as if
   * it were decided later than it is, by at most the time that the first request has taken.
   */
  withEarlyTimes(reply: Reply, steps: readonly KeyStep[], node: number): Reply {
    if (reply.allowed !== false) return reply
    const { min, max } = reply.atMs
    const repeatable = this.#refusals.filter((one) => {
      return one.node === node && one.untilMs > min && steps.some(({ key }) => key === one.key)
    })
    const earlyMs = Math.max(0, ...repeatable.map(({ tookMs }) => tookMs))
    return { ...reply, atMs: { min, max: max + earlyMs } }
  }

  outdatedUntilMs(node: number): number {
    const outdated = this.#refusals.filter((one) => one.isOutdated && one.node === node)
    return Math.max(0, ...outdated.map(({ untilMs }) => untilMs))
  }
}
