import type {
  ListedRefusal,
  OvershootSyncMessage,
} from '../../../../cluster/overshoot/overshoot-message.ts'
import type { Decision } from '../../limiter/decision.ts'
import { adoptRefusal } from '../../limiter/fair/fair-levels.ts'
import { recoveryMsOf } from '../../limiter/fair/refused-keys.ts'
import { type KeyHash, keyId } from '../../limiter/key-hash.ts'
import type { Limit } from '../../limiter/limit.ts'
import { SELF } from '../../limiter/store/actor-table.ts'
import type { KeyStore } from '../../limiter/store/key-store.ts'
import { NO_ROW, PARTITION_MULTIPLIED } from '../../limiter/store/key-table.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'

/** What the decider of a key at its limit knows about it. A time that does not apply is in the past. */
export interface KeyAtLimit {
  /** Fingerprint of the key's limits. */
  readonly limitsId: number
  /** See `recoveryMsOf`. */
  readonly recoveryMs: number
  /** The limit with this index has no token before `usedUpUntilMs`. */
  readonly limit: number
  readonly usedUpUntilMs: number
}

/** A key counts as used up if it has to wait this long. News of a shorter time is outdated too soon. */
const LASTING_MS = 10_000
const GENERATION_KEYS_MAX = 32_768

/**
 * For `on_partition: fair`: the keys that other nodes have found at their limit, from their replies and their
 * lists of near keys. After a fault, this node may have to decide these keys, even without a copy of their counts.
 */
export class HeardRefusals {
  /** By `keyId`. */
  #recent = new Map<number, KeyAtLimit>()
  #older = new Map<number, KeyAtLimit>()

  /** An owner has sent changes of its list. `sentMs` is by this node's clock. */
  onList({ nearKeys, farKeys, keysAtLimit = [] }: OvershootSyncMessage, sentMs: number): void {
    for (const id of nearKeys) this.#onTokensLeft(id, sentMs)
    for (const id of farKeys) this.#onTokensLeft(id, sentMs)
    for (const { id, limitsId, limit, recoveryInMs, usedUpForMs } of keysAtLimit) {
      const [recoveryMs, usedUpUntilMs] = [sentMs + recoveryInMs, sentMs + usedUpForMs]
      this.#add(id, { limitsId, recoveryMs, limit, usedUpUntilMs })
    }
  }

  #add(id: number, atLimit: KeyAtLimit): void {
    if (this.#recent.size >= GENERATION_KEYS_MAX)
      [this.#older, this.#recent] = [this.#recent, new Map()]
    this.#recent.set(id, atLimit)
  }

  /** Another node has decided a check from `askedMs`. */
  onReply(state: RuleState, key: KeyHash, cost: number, decision: Decision, askedMs: number): void {
    if (decision.type === 'allowed') {
      if (cost > 0) this.#onTokensLeft(keyId(key), askedMs)
      return
    }
    const { reason, retryAfterMs, limit } = decision
    if (reason === 'overloaded') return
    const isUsedUp = reason === 'over_limit' && cost <= 1 && retryAfterMs >= LASTING_MS
    this.#add(keyId(key), {
      limitsId: state.limitsId,
      recoveryMs: recoveryMsOf(state.store.limits, decision, askedMs),
      limit,
      usedUpUntilMs: isUsedUp ? askedMs + retryAfterMs : 0,
    })
  }

  /** The key has tokens. If it should have none, it was reset or refunded. */
  #onTokensLeft(id: number, nowMs: number): void {
    if (nowMs < (this.#get(id)?.usedUpUntilMs ?? 0)) this.remove(id)
  }

  remove(id: number): void {
    this.#recent.delete(id)
    this.#older.delete(id)
  }

  /** The refusal of a key that is still used up. Permits are left out, because they can return at any time. */
  refusalOf(state: RuleState, key: KeyHash, nowMs: number): Decision | undefined {
    const heard = this.#get(keyId(key))
    if (heard?.limitsId !== state.limitsId || nowMs >= heard.usedUpUntilMs) return undefined
    const limit = state.rule.limits[heard.limit] && state.store.limits[heard.limit]
    if (limit === undefined || state.hasPermits) return undefined
    const retryAfterMs = Math.ceil(heard.usedUpUntilMs - nowMs)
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

  /** Call it before this node decides a check. A key that was at its limit has the share from the start. */
  passOn(state: RuleState, key: KeyHash, nowMs: number): void {
    const heard = this.#get(keyId(key))
    if (heard?.limitsId !== state.limitsId || nowMs >= heard.recoveryMs) return
    const store = state.claim(key, nowMs)
    const row = store.ensureKey(key.hi, key.lo, SELF, nowMs)
    if (row !== NO_ROW) adoptRefusal(store, row, heard.recoveryMs, nowMs)
  }

  #get(id: number): KeyAtLimit | undefined {
    return this.#recent.get(id) ?? this.#older.get(id)
  }
}

function refillAfterFirstTokenMs({ drainPerMs, capacityUnits, tokenUnits }: Limit): number {
  return drainPerMs > 0 ? Math.ceil((capacityUnits - tokenUnits) / drainPerMs) : 0
}

/**
 * What the list of near keys says about a key that this node decides by `store`. Returns `listed` while that is
 * good enough, so that not each check of a flood changes the list.
 */
export function keyAtLimit(
  { rule, limitsId }: RuleState,
  store: KeyStore,
  { hi, lo }: KeyHash,
  listed: KeyAtLimit | undefined,
  nowMs: number,
): KeyAtLimit | undefined {
  const row = store.table.find(hi, lo)
  const waitsMs = rule.limits.map((_, index) => {
    const { tokenUnits, capacityUnits } = store.limits[index] as Limit
    const excess = store.level(row, index, nowMs) + tokenUnits - capacityUnits
    return excess > 0 ? store.timeToFreeMs(row, index, excess, nowMs) : 0
  })
  const waitMs = Math.max(...waitsMs)
  const isUsedUp = waitMs >= LASTING_MS && !store.table.hasFlag(row, PARTITION_MULTIPLIED)
  const usedUpUntilMs = isUsedUp ? nowMs + waitMs : 0
  const recoveryMs = store.refusedKeys?.recoveryMs(row) ?? 0
  if (!isUsedUp && recoveryMs - nowMs < LASTING_MS) return undefined
  const isGoodEnough =
    listed?.limitsId === limitsId &&
    listed.usedUpUntilMs === usedUpUntilMs &&
    Math.abs(listed.recoveryMs - recoveryMs) < LASTING_MS / 2
  return isGoodEnough
    ? listed
    : { limitsId, recoveryMs, limit: waitsMs.indexOf(waitMs), usedUpUntilMs }
}

export function toListedRefusal(id: number, atLimit: KeyAtLimit, nowMs: number): ListedRefusal {
  const { limitsId, limit, recoveryMs, usedUpUntilMs } = atLimit
  const fromNow = (timeMs: number) => Math.max(0, Math.floor(timeMs - nowMs))
  return {
    id,
    limitsId,
    limit,
    recoveryInMs: fromNow(recoveryMs),
    usedUpForMs: fromNow(usedUpUntilMs),
  }
}
