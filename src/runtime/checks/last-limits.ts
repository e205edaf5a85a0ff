import { isHistory } from '../../core/limiter/algorithms/history.ts'
import type { TableRow } from '../../core/limiter/changes/use-elsewhere.ts'
import { hasCounts } from '../../core/limiter/inspect-key.ts'
import { policiesOf } from '../../core/limiter/limit.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import { writtenLimits } from '../../rules/render-limit.ts'
import { parseCalendarName } from '../../rules/values/calendar-unit.ts'
import { type ClusterQueries, defineQuery } from '../cluster/cluster-queries.ts'
import { isText, listOf, orNull, withFields } from '../cluster/node-reports.ts'
import type { Driver } from '../driver.ts'

/** What a key has counted under limits that its checks have brought. */
export interface RequestedUse {
  /** Those of its last check. Absent if the owner has only the counts, as after a restart. */
  readonly limits?: LimitsInput | undefined
  /** Without `limits`: what the counts show, in words. */
  readonly use: readonly string[]
}

/** A reset under any limits returns the tokens that a key has used under all others. */
export const ANY_LIMITS: LimitsInput = [{ rate: '1/s', algorithm: 'token-bucket' }]

const LAST_LIMITS = defineQuery({
  subject: 'last limits',
  isQuestion: withFields<{ rule: string; key: string }>({ rule: isText, key: isText }),
  // The evaluator validates the limits.
  isReport: orNull(withFields<RequestedUse>({ limits: () => true, use: listOf(isText) })),
})

/** An operator knows the key of a user, but not the limits that the application sends for it. Its owner does. */
export class LastLimits {
  readonly #driver: Driver
  readonly #queries: Pick<ClusterQueries, 'ask' | 'answer'>

  constructor(driver: Driver, queries: Pick<ClusterQueries, 'ask' | 'answer'>) {
    this.#driver = driver
    this.#queries = queries
    queries.answer(LAST_LIMITS, ({ rule, key }) => this.#report(rule, key) ?? null)
  }

  /** Undefined if the key has no counts under limits from requests, or an override replaces these. */
  async find(rule: string, named: string): Promise<RequestedUse | undefined> {
    const key = this.#driver.book.countedKey(rule, named)
    const { own } = this.#countsOf(rule, key)?.tables ?? {}
    if (own === undefined) return undefined
    const { membership, regions } = this.#driver.core.replica
    const { placement } = own.isPerRegion ? regions : membership
    const owner = placement.owner(own.hash(key).hi) ?? membership.self.id
    const [report] = (await this.#queries.ask(LAST_LIMITS, { rule, key }, owner)).reports
    // An owner that does not answer may have counts that this node lacks.
    if (report === undefined) return { use: this.#report(rule, key)?.use ?? [] }
    return report.value ?? undefined
  }

  #countsOf(rule: string, key: string) {
    const { book, core } = this.#driver
    const usual = book.named(rule, key, () => undefined, this.#driver.timeMs())
    if (!usual?.rule.limitsFromRequest || usual.override || usual.rule.mode === 'off')
      return undefined
    const tables = core.limiter.tablesOf(rule)
    return tables && { tables, usual }
  }

  #report(rule: string, key: string): RequestedUse | undefined {
    const counts = this.#countsOf(rule, key)
    if (counts === undefined) return undefined
    const { tables, usual } = counts
    const nowMs = this.#driver.timeMs()
    const hash = tables.own.hash(key)
    // The same tables also count the checks without limits, unless the rule has none or counts tiers apart.
    const hasUsualChecks = usual.counter === rule
    const usualState = usual.limits ? tables.state(usual.limits) : tables.own
    if (hasUsualChecks && usualState?.isDeciding(hash)) return undefined
    const places = tables.stores
      .filter((store) => store.isShared || !hasUsualChecks)
      .map((store) => ({ store, row: store.table.find(hash.hi, hash.lo) }))
      .filter((place) => hasCounts(place, nowMs))
    if (places.length === 0) return undefined
    const deciding = tables.storeOf(hash)
    const known = deciding?.hasUnknownLimits === false ? deciding.limits : []
    const policies = policiesOf(known.filter((limit) => !isHistory(limit)))
    // The limits do not show whether they include a grant already.
    if (
      policies.length === 0 ||
      this.#driver.book.named(rule, key, () => undefined, nowMs, policies)?.granted
    )
      return { use: places.flatMap((place) => useInWords(place, nowMs)) }
    return { limits: writtenLimits(policies, '') as LimitsInput, use: [] }
  }
}

/** Counts name their calendar. Other periods are only estimated from the slices, so they are not shown. */
function useInWords({ store, row }: TableRow, nowMs: number): string[] {
  const ofCalendars: string[] = []
  const recent: number[] = []
  for (const [index, { calendar, tokenUnits }] of store.limits.entries()) {
    const used = Math.ceil(store.replicatedLevel(row, index, nowMs) / tokenUnits)
    if (calendar) ofCalendars.push(`${used} used this ${parseCalendarName(calendar.name).unit}`)
    else recent.push(used)
  }
  if (recent.length === 0) return ofCalendars
  return [`${Math.max(...recent)} used recently`, ...ofCalendars]
}
