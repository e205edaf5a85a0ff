import type { Violation } from '../../../sim/checkers/oracle.ts'
import { getOrCreate } from '../../../sim/engine/maps.ts'
import type { ClientAnswer } from '../../../sim/engine/observer.ts'
import { START_MS } from '../../../sim/engine/simulation.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { largestExcess, mayLackRoom, type SeenCheck } from './history.ts'
import type { Setting } from './setting.ts'

/** The numbers of docs/internals/proofs.md. */
const INVARIANTS = { overshoot: 1, refusals: 2 } as const

/** Keys with this prefix are used while the members stay the same. A new owner may be stricter. */
export const STEADY = 'steady'

interface KeyHistory {
  readonly rule: string
  readonly key: string
  readonly admitted: (SeenCheck & { readonly isAtOnce: boolean })[]
  readonly refused: SeenCheck[]
}

/** Judges a run only by the answers that clients have got. */
export class Judge {
  readonly violations: Violation[] = []
  admittedAtOnce = 0
  largestExcess = 0
  readonly #setting: Setting
  readonly #histories = new Map<string, KeyHistory>()
  #nowMs = START_MS

  constructor(setting: Setting) {
    this.#setting = setting
  }

  onAnswer({ request: { rule, key, cost }, answer, requestedMs, answeredMs }: ClientAnswer): void {
    if (answer.type !== 'answer') throw new Error(answer.detail)
    this.#nowMs = answeredMs
    const { admitted, refused } = getOrCreate(this.#histories, `${rule} ${key}`, () => {
      return { rule, key, admitted: [], refused: [] }
    })
    const seen = { fromMs: Math.floor(requestedMs), untilMs: Math.floor(answeredMs), cost }
    const isAtOnce = answer.decidedBy === 'at_once'
    if (isAtOnce) this.admittedAtOnce += 1
    if (cost === 0) this.#judgeSum(key, answer.limit - answer.remaining, admitted)
    else if (answer.allowed) admitted.push({ ...seen, isAtOnce })
    else refused.push(seen)
  }

  /** Call it at the end of the run. */
  judgeLimits(): void {
    const { limits, quota, overshoot } = this.#setting
    for (const history of this.#histories.values()) {
      const { rule, key, admitted } = history
      if (rule === 'account') continue
      const ofRule = rule === 'quota' ? [quota] : limits
      const excess = Math.max(...ofRule.map((limit) => largestExcess(limit, admitted)))
      this.largestExcess = Math.max(this.largestExcess, excess)
      if (excess > overshoot)
        this.#report('overshoot', `${key} has got ${excess} above ${rule}, not ${overshoot}`)
      if (rule === 'quota' || key.startsWith(STEADY)) this.#judgeRefusals(history, ofRule)
    }
  }

  #judgeRefusals({ key, admitted, refused }: KeyHistory, limits: readonly LimitPolicy[]): void {
    // A sliding window may refuse one slice too long, also without an overshoot.
    if (limits.some(({ algorithm }) => algorithm?.type === 'sliding-window')) return
    // A report is booked for the time at which its check would have reached the owner.
    const booked = admitted.map((one) =>
      one.isAtOnce ? { ...one, untilMs: one.untilMs + this.#setting.delayMs } : one,
    )
    const wrong = refused.find((one) => !limits.some((limit) => mayLackRoom(limit, booked, one)))
    if (wrong !== undefined)
      this.#report('refusals', `${key} is refused with room, at ${wrong.fromMs - START_MS} ms`)
  }

  #judgeSum(key: string, used: number, admitted: readonly SeenCheck[]): void {
    const sum = admitted.reduce((tokens, { cost }) => tokens + cost, 0)
    if (used !== sum)
      this.#report(used < sum ? 'overshoot' : 'refusals', `${key} counts ${used}, not ${sum}`)
  }

  #report(kind: keyof typeof INVARIANTS, what: string): void {
    const atMs = this.#nowMs - START_MS
    this.violations.push({ invariant: INVARIANTS[kind], oracle: 'overshoot', atMs, what })
  }
}
