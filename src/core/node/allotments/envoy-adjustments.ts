import type { KeyAdjustments } from '../../../../cluster/regions/allotment-messages.ts'
import type { Adjustment } from '../../limiter/check.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { keyNumber } from './held-allotment.ts'

/**
 * `check`: one that was admitted beside all allotments. An `undo` takes back a check, whose tokens
 * were never those of an Envoy.
 */
export type ChargedAction = Exclude<Adjustment, 'undo'> | 'check'

type Sums = Record<Exclude<keyof KeyAdjustments, 'owed'>, number>

interface AdjustedKey {
  readonly key: KeyHash
  readonly sums: Sums
  hasPenalty: boolean
}

const NO_SUMS: Sums = { sinceMs: 0, resets: 0, penalised: 0, refunded: 0 }

/**
 * What the owner has done to keys of which Envoys hold quotas. An Envoy keeps its tokens itself, so
 * its node has to learn of resets, penalties and refunds. Each update has their sums, and so a lost
 * update loses none of them.
 */
export class EnvoyAdjustments {
  readonly #keys = new Map<number, AdjustedKey>()

  add(action: ChargedAction, key: KeyHash, tokens: number, nowMs: number): void {
    const known = this.#keys.get(keyNumber(key)) ?? {
      key,
      sums: { ...NO_SUMS, sinceMs: Math.ceil(nowMs) },
      hasPenalty: false,
    }
    this.#keys.set(keyNumber(key), known)
    known.hasPenalty ||= action === 'penalise'
    if (action === 'reset') known.sums.resets += 1
    else known.sums[action === 'refund' ? 'refunded' : 'penalised'] += tokens
  }

  /** Whether the key has had a penalty, and has owed tokens since. Envoys alone leave small debts, too. */
  owesPenalty(state: RuleState, key: KeyHash, nowMs: number): boolean {
    const known = this.#keys.get(keyNumber(key))
    if (known?.hasPenalty) known.hasPenalty = owedTokens(state, key, nowMs) > 0
    return known?.hasPenalty === true
  }

  /** Undefined if there is nothing to say. */
  of(state: RuleState, key: KeyHash, nowMs: number): KeyAdjustments | undefined {
    const owed = owedTokens(state, key, nowMs)
    const sums = this.#keys.get(keyNumber(key))?.sums
    if (sums === undefined && owed === 0) return undefined
    const { sinceMs, resets, penalised, refunded } = sums ?? NO_SUMS
    const whole = (tokens: number) => Math.min(Number.MAX_SAFE_INTEGER, Math.ceil(tokens))
    return { sinceMs, resets, penalised: whole(penalised), refunded: whole(refunded), owed }
  }

  /** Forgets the keys without allotments. */
  sweep(hasAllotments: (key: KeyHash) => boolean): void {
    for (const [number, { key }] of this.#keys) if (!hasAllotments(key)) this.#keys.delete(number)
  }
}

function owedTokens(state: RuleState, key: KeyHash, nowMs: number): number {
  const used = state.useOf(key, nowMs)
  return Math.max(0, ...state.rule.limits.map(({ burst }, at) => (used[at] ?? 0) - burst))
}

/** What has happened to a key between two updates. */
export interface AdjustmentNews {
  readonly isReset: boolean
  readonly isAdjusted: boolean
  /** Penalties minus refunds, in tokens. */
  readonly charged: number
}

/** `former`: the last sums that the holder has seen. Those of another owner start at 0. */
export function newsSince(former: Sums | undefined, sums: Sums = NO_SUMS): AdjustmentNews {
  const known = former?.sinceMs === sums.sinceMs ? former : NO_SUMS
  const [penalised, refunded] = [sums.penalised - known.penalised, sums.refunded - known.refunded]
  return {
    isReset: sums.resets > known.resets,
    isAdjusted: penalised + refunded > 0,
    charged: penalised - refunded,
  }
}
