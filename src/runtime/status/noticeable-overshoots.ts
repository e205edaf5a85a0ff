import type { Logger } from 'pino'
import {
  isAboveQuarter,
  overshootAmong,
  overshootLimitsOf,
  smallestBurst,
} from '../../core/limiter/overshoot/overshoot-limits.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import { isShortFirstHit } from '../../core/limiter/tables/rule-state.ts'
import { otherNodes } from '../../core/node/overshoot/caps.ts'
import { overshootOf } from '../../rules/definition.ts'
import { usualLimitsOf } from '../../rules/validation/rule-warnings.ts'
import type { Driver } from '../driver.ts'
import type { NoticeableOvershoot } from '../node-api.ts'

/** The log waits until the members have stayed the same for so long. Shorter: it has the numbers of half a cluster. */
const CALM_MS = 10_000

/** Judges the limits of rules and tiers. An override is an exception, so its burst is left out. */
export function noticeableOvershoots({ book, core }: Driver): NoticeableOvershoot[] {
  const others = otherNodes(core.replica.membership)
  if (others === 0) return []
  return book.definitions.flatMap((definition) => {
    const { name: rule, cost, mode } = definition
    const overshoot = overshootOf(definition)
    if (overshoot === undefined || mode === 'off') return []
    const found = usualLimitsOf(definition, book.definition).flatMap(({ tier, limits }) => {
      const burst = smallestBurst(limits)
      const bound = overshootAmong(overshootLimitsOf({ overshoot, limits }), others)
      if (limits.some(needsOwner) || !isAboveQuarter(bound, burst)) return []
      return { rule, ...(tier !== undefined && { tier }), nodes: others + 1, bound, burst, cost }
    })
    return found.sort((a, b) => a.burst - b.burst).slice(0, 1)
  })
}

/** An overshoot has no effect with such a limit, and the rules have a warning for that. */
function needsOwner(limit: LimitPolicy): boolean {
  const type = limit.algorithm?.type
  return type === 'leaky-bucket' || type === 'concurrency' || isShortFirstHit(limit)
}

/** For the log and for `weir doctor`. */
export function describeNoticeable({ rule, tier, nodes, bound, burst, cost }: NoticeableOvershoot) {
  const ofTier = tier === undefined ? '' : ` of tier ${tier}`
  const isTooSmall = tier === undefined && Math.floor(burst / 4) < cost
  return {
    text: `customers can notice the overshoot of rule ${rule}: with ${nodes} nodes, a key can get ${bound} above the burst of ${burst}${ofTier}, and clients that obey the headers can be refused`,
    remedy: isTooSmall
      ? 'remove overshoot, because a quarter of the burst is less than one check'
      : 'write "overshoot: 25%", unless fewer waits matter more than true headers',
  }
}

/** Logs each such rule once, however the members change afterwards. */
export class OvershootLog {
  readonly #driver: Driver
  readonly #log: Logger
  #logged = new Set<string>()
  #judgedMs = Number.NEGATIVE_INFINITY

  constructor(driver: Driver, log: Logger) {
    this.#driver = driver
    this.#log = log
  }

  tick(nowMs: number): void {
    const { book, core } = this.#driver
    if (nowMs - Math.max(this.#judgedMs, core.replica.membership.ring.changedMs) < CALM_MS) return
    this.#judgedMs = nowMs
    const names = book.definitions.map(({ name }) => name)
    this.#logged = new Set(names.filter((name) => this.#logged.has(name)))
    for (const one of noticeableOvershoots(this.#driver)) {
      const { rule, nodes, bound, burst } = one
      if (this.#logged.has(rule)) continue
      this.#logged.add(rule)
      const { text, remedy } = describeNoticeable(one)
      this.#log.warn(
        { event: 'overshoot_noticeable', rule, nodes, bound, burst },
        `${text}: ${remedy}`,
      )
    }
  }
}
