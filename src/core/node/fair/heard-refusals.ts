import type { RefusedKey } from '../../../../cluster/message.ts'
import type { OvershootSyncMessage } from '../../../../cluster/overshoot/overshoot-message.ts'
import type { Decision, Refused } from '../../limiter/decision.ts'
import { recoveryMsOf, UNNOTICED_MS } from '../../limiter/fair/refused-keys.ts'
import { USED_UP_MS_MIN, type UsedUp } from '../../limiter/fair/used-up.ts'
import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import type { Limit } from '../../limiter/limit.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { RefusalGossip } from './refusal-gossip.ts'

/** A time that does not apply is 0. */
interface KeyAtLimit extends UsedUp {
  readonly recoveryMs: number
  /** When replies began to refuse the key, if it has not recovered since. */
  readonly sinceMs?: number
}

/** A key that has been refused again and again for this long is a flood. */
const FLOOD_MS = 10_000
/** A flood has not recovered after a shorter pause, such as that of a client that backs off. */
const FLOOD_PAUSE_MS = 30_000
const GENERATION_KEYS_MAX = 32_768

/**
 * For `on_partition: fair`: the keys that other nodes have found at their limit, from their replies, gossip and
 * lists of near keys. Counts do not show that, and after a fault a side may not even have a copy of them.
 */
export class HeardRefusals {
  /** What other nodes will hear from this one. */
  readonly gossip = new RefusalGossip()
  /** By `keyId`. */
  #recent = new Map<number, KeyAtLimit>()
  #older = new Map<number, KeyAtLimit>()
  /** True until this node hears of the first refusal. */
  isEmpty = true

  onGossip(refusedKeys: readonly RefusedKey[], nowMs: number): void {
    for (const { id, limitsId, forMs } of refusedKeys) {
      const known = this.#get(id)
      const isCurrent =
        known?.limitsId === limitsId && nowMs < Math.max(known.recoveryMs, known.untilMs)
      const entry = isCurrent ? known : { limitsId, limit: 0, untilMs: 0, recoveryMs: 0 }
      this.#add(id, { ...entry, recoveryMs: Math.max(entry.recoveryMs, nowMs + forMs) })
    }
  }

  /** An owner has sent changes of its list. `sentMs` is by this node's clock. */
  onList({ nearKeys, farKeys, usedUpKeys = [] }: OvershootSyncMessage, sentMs: number): void {
    for (const id of nearKeys) this.#onTokensLeft(id, sentMs)
    for (const id of farKeys) this.#onTokensLeft(id, sentMs)
    for (const { id, limitsId, limit, forMs } of usedUpKeys)
      this.#add(id, { limitsId, limit, untilMs: sentMs + forMs, recoveryMs: 0 })
  }

  /** Another node has decided a check from `askedMs`. `isShare`: whether this node's side has only a share. */
  onReply(
    state: RuleState,
    key: KeyHash,
    cost: number,
    decision: Decision,
    askedMs: number,
    isShare: boolean,
  ): void {
    if (decision.type === 'allowed') {
      if (cost > 0) this.#onTokensLeft(keyId(key), askedMs)
      return
    }
    const { reason, limit } = decision
    const recoveryMs = recoveryMsOf(state.store.limits, decision, askedMs)
    if (recoveryMs === undefined) return
    const waitMs = nextTokenMs(state, cost, decision, isShare)
    const known = this.#get(keyId(key))
    const sinceMs = (known && askedMs < known.recoveryMs ? known.sinceMs : undefined) ?? askedMs
    const isFlood = reason === 'over_limit' && askedMs - sinceMs >= FLOOD_MS
    this.#add(keyId(key), {
      sinceMs,
      limitsId: state.limitsId,
      limit,
      untilMs: waitMs >= USED_UP_MS_MIN ? askedMs + waitMs : 0,
      recoveryMs: recoveryMs + (isFlood ? FLOOD_PAUSE_MS : UNNOTICED_MS),
    })
  }

  #add(id: number, atLimit: KeyAtLimit): void {
    if (this.#recent.size >= GENERATION_KEYS_MAX)
      [this.#older, this.#recent] = [this.#recent, new Map()]
    this.#recent.set(id, atLimit)
    this.isEmpty = false
  }

  /** The key has tokens. If it should have none, it was reset or refunded. */
  #onTokensLeft(id: number, nowMs: number): void {
    if (nowMs < (this.#get(id)?.untilMs ?? 0)) this.remove(id)
  }

  remove(id: number): void {
    this.#recent.delete(id)
    this.#older.delete(id)
    this.gossip.remove(id)
  }

  /** The refusal of a key that is still used up. Permits are left out, because they can return at any time. */
  refusalOf(state: RuleState, key: KeyHash, nowMs: number): Decision | undefined {
    const heard = this.#get(keyId(key))
    if (heard?.limitsId !== state.limitsId || nowMs >= heard.untilMs) return undefined
    const limit = state.rule.limits[heard.limit] && state.store.limits[heard.limit]
    if (limit === undefined || state.hasPermits) return undefined
    const retryAfterMs = Math.ceil(heard.untilMs - nowMs)
    const resetMs = retryAfterMs + refillAfterFirstTokenMs(limit)
    return {
      type: 'refused',
      reason: 'over_limit',
      limit: heard.limit,
      remaining: 0,
      retryAfterMs,
      resetMs,
    }
  }

  /** The time until a refused key has recovered. Its checks take that to the node that decides them. */
  atLimitForMs(state: RuleState, key: KeyHash, nowMs: number): number | undefined {
    const heard = this.#get(keyId(key))
    if (heard?.limitsId !== state.limitsId || nowMs >= heard.recoveryMs) return undefined
    return Math.ceil(heard.recoveryMs - nowMs)
  }

  /** Runs three times for each check. An id is no small integer, so even an empty map takes long to search. */
  #get(id: number): KeyAtLimit | undefined {
    const recent = this.#recent.size > 0 ? this.#recent.get(id) : undefined
    return recent ?? (this.#older.size > 0 ? this.#older.get(id) : undefined)
  }
}

/** The time for which a refusal shows that the key has no token at all. 0 if it may have one. */
function nextTokenMs(
  { rule }: RuleState,
  cost: number,
  refusal: Refused,
  isShare: boolean,
): number {
  const { reason, limit, remaining, retryAfterMs, resetMs } = refusal
  if (reason !== 'over_limit') return 0
  if (cost <= 1) return retryAfterMs
  // Under a share, `remaining` can be 0 although the key has tokens.
  if (remaining > 0 || isShare) return 0
  // These windows free no token before their end. `retryAfterMs` may be the longer wait of another limit.
  const type = rule.limits[limit]?.algorithm?.type
  return type === 'fixed-window' || type === 'calendar-window' ? Math.min(resetMs, retryAfterMs) : 0
}

function refillAfterFirstTokenMs({ drainPerMs, capacityUnits, tokenUnits }: Limit): number {
  return drainPerMs > 0 ? Math.ceil((capacityUnits - tokenUnits) / drainPerMs) : 0
}
