import type { Violation } from '../../../sim/checkers/oracle.ts'
import { getOrCreate } from '../../../sim/engine/maps.ts'
import type { ClientAnswer } from '../../../sim/engine/observer.ts'
import { START_MS } from '../../../sim/engine/simulation.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { largestExcess, mayLackRoom, type SeenCheck } from './history.ts'
import { boundOf, limitsOf, type Setting } from './setting.ts'

/** The numbers of docs/internals/proofs.md. */
const INVARIANTS = { overshoot: 1, refusals: 2 } as const

/** Keys with this prefix are used while the members stay the same. A new owner may be stricter. */
export const STEADY = 'steady'
/** Keys with this prefix use 80 % of their limits all the time, and must never be refused. */
export const HONEST = 'honest'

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
  isBoundReached = false
  readonly #setting: Setting
  readonly #histories = new Map<string, KeyHistory>()
  #nowMs = START_MS
  /** Each change of the number of running pods. */
  readonly #sizes: { readonly atMs: number; readonly pods: number }[] = []

  constructor(setting: Setting) {
    this.#setting = setting
  }

  onPods(pods: number, atMs: number): void {
    if (pods !== this.#sizes.at(-1)?.pods) this.#sizes.push({ atMs, pods })
  }

  #mostPods(admitted: readonly SeenCheck[]): number {
    const [fromMs, untilMs] = [admitted[0]?.fromMs ?? 0, admitted.at(-1)?.untilMs ?? 0]
    const first = Math.max(
      0,
      this.#sizes.findLastIndex(({ atMs }) => atMs <= fromMs),
    )
    return Math.max(...this.#sizes.slice(first).map((one) => (one.atMs <= untilMs ? one.pods : 1)))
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
    else if (key.startsWith(HONEST)) this.#report('refusals', `${key} is refused`)
    else refused.push(seen)
  }

  /** Call it at the end of the run. */
  judgeLimits(): void {
    for (const history of this.#histories.values()) {
      const { rule, key, admitted } = history
      if (rule === 'account' || key.startsWith(HONEST)) continue
      const ofRule = limitsOf(rule, this.#setting)
      const excess = Math.max(...ofRule.map((limit) => largestExcess(limit, admitted)))
      this.largestExcess = Math.max(this.largestExcess, excess)
      const overshoot = boundOf(this.#setting, ofRule, this.#mostPods(admitted))
      if (excess > 0 && excess >= overshoot) this.isBoundReached = true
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
