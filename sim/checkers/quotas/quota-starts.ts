import { REPORT_MS } from '../../../src/core/node/allotments/envoy-allotment.ts'
import type { Envoy } from '../../engine/envoys/envoys.ts'
import type { ClientRequest } from '../../engine/observer.ts'
import type { Oracle, OracleContext } from '../oracle.ts'
import { FOLLOW_MS, isBucket, type QuotaKey, watchWholeKeys } from './quota-key.ts'

/**
 * Invariant 44: in a healthy cluster, a bucket under a counted limit starts with its portion of the
 * tokens that the key has left: with no more than the reports leave, and no fewer than all admissions
 * leave.
 */
export const quotaStarts: Oracle = {
  invariant: 44,
  name: 'a quota starts with the tokens that are left',
  watch: (context) => watchWholeKeys(context, watchStarts),
}

function watchStarts(key: QuotaKey, { world, experiment, judges, report }: OracleContext): void {
  const used = new UsedTokens(key, world)
  // The stream of a restarted Envoy is a holder until its last assignment has ended.
  const { envoyChanges = [], nodes } = experiment
  const streams = new Set(envoyChanges.map(({ envoy }) => envoy)).size
  const ended = envoyChanges.filter(({ event }) => event !== undefined).length
  const holdersMax = streams + ended + (key.hasOtherChecks ? nodes : 0)
  const check = (envoy: Envoy, tokens: number) => {
    const terms = key.steady(FOLLOW_MS)
    const isKnown = key.isHealthy && terms?.isCounted === true && terms.limits.length === 1
    judges(isKnown)
    if (!isKnown) return
    const burst = terms.burst * terms.fraction
    const most = Math.ceil(Math.max(1, burst - used.least))
    const least = Math.floor((burst - used.most) / holdersMax) - 1
    if (tokens < least || tokens > most)
      report(`${envoy.name} starts with ${tokens} tokens, not ${least} to ${most}`, key.name)
  }
  world.envoys.addObserver({
    onAdmitted: (envoy) => key.has(envoy) && used.add(1),
    onReport: (envoy, { allowed }) => key.has(envoy) && used.addReport(allowed),
    onTokens: (envoy, tokens, isStart) => key.has(envoy) && isStart && check(envoy, tokens),
  })
  world.addObserver({
    onAdmission: ({ key: hashHex, cost }) => key.hashes.has(hashHex) && used.add(cost),
    onRequest: (asked) => key.has(asked.request) && used.adjust(asked),
  })
}

/** Bounds of the tokens that the owner of a key can take to be in use. */
class UsedTokens {
  /** Everything since the last reset, as if nothing refilled and nothing was given back. */
  most = 0
  readonly #key: QuotaKey
  readonly #world: OracleContext['world']
  #reports: { readonly atMs: number; readonly tokens: number }[] = []
  #refunded = 0
  #resetMs = Number.NEGATIVE_INFINITY

  constructor(key: QuotaKey, world: OracleContext['world']) {
    this.#key = key
    this.#world = world
  }

  /**
   * The reports that the owner knows for certain, in the most forgetful bucket of all limits that the
   * key has had. Windows and limits that are not counted may have forgotten everything.
   */
  get least(): number {
    const all = this.#key.recent(Number.POSITIVE_INFINITY).filter(({ burst }) => burst > 0)
    if (!all.every(({ isCounted, limits }) => isCounted && limits.every(isBucket))) return 0
    const rates = all.flatMap(({ limits }) => limits.map(({ rate }) => rate.count / rate.periodMs))
    const [rate, burst] = [Math.max(...rates), Math.min(...all.map((terms) => terms.burst))]
    const { nowMs } = this.#world
    let [level, levelMs] = [0, 0]
    for (const { atMs, tokens } of this.#reports) {
      if (atMs > nowMs - FOLLOW_MS) break
      level = Math.min(burst, Math.max(0, level - rate * (atMs - levelMs)) + tokens)
      levelMs = atMs
    }
    return Math.max(0, level - rate * (nowMs - levelMs) - this.#refunded)
  }

  add(tokens: number): void {
    this.most += tokens
  }

  /** A report that crosses a reset or other limits may count for nothing. */
  addReport(tokens: number): void {
    const atMs = this.#world.nowMs
    const isSteady = this.#key.steady(REPORT_MS + FOLLOW_MS)?.isCounted
    if (isSteady && atMs - this.#resetMs > FOLLOW_MS) this.#reports.push({ atMs, tokens })
  }

  adjust({ action, request: { cost } }: ClientRequest): void {
    if (action === 'penalise') this.most += cost
    // A drain takes all tokens.
    if (action === 'drain') this.most = Number.POSITIVE_INFINITY
    if (action === 'refund' || action === 'undo') this.#refunded += cost
    if (action !== 'reset') return
    const [resetMs, before] = [this.#world.nowMs, this.most]
    this.#reports = []
    this.#resetMs = resetMs
    // Until the reset has reached all holders, buckets can start by the former level.
    this.#world.scheduleAt(resetMs + FOLLOW_MS, () => {
      if (this.#resetMs === resetMs && Number.isFinite(before)) this.most -= before
    })
  }
}
