import type { Matched } from '../../rules/book/find-limits.ts'
import { countsTiersTogether } from '../../rules/definition.ts'
import { type ClusterQueries, defineQuery } from '../cluster/cluster-queries.ts'
import { isText, orNull, withFields } from '../cluster/node-reports.ts'
import type { Driver } from '../driver.ts'

const LAST_TIER = defineQuery({
  subject: 'last tier',
  isQuestion: withFields<{ rule: string; key: string }>({ rule: isText, key: isText }),
  isReport: orNull(isText),
})

/**
 * If tiers count together, the counts do not show the tier of a key. But its owner knows the limits of
 * its last check, which is what an operator usually asks about.
 */
export class LastTiers {
  readonly #driver: Driver
  readonly #queries: Pick<ClusterQueries, 'ask' | 'answer'>

  constructor(driver: Driver, queries: Pick<ClusterQueries, 'ask' | 'answer'>) {
    this.#driver = driver
    this.#queries = queries
    queries.answer(LAST_TIER, ({ rule, key }) => {
      const last = this.#countedTiers(rule, key).find(({ limits }) => {
        const state = limits && driver.core.limiter.ruleWithLimits(rule, limits)
        return state?.isDeciding(state.hash(key))
      })
      return last?.tier ?? null
    })
  }

  /** Null if the owner knows no check. Undefined unless the key has tiers that count together. */
  async find(rule: string, named: string): Promise<string | null | undefined> {
    const { book, core } = this.#driver
    const key = book.countedKey(rule, named)
    const tiers = this.#countedTiers(rule, key)
    const hash = tiers.length === 0 ? undefined : core.limiter.rule(rule)?.hash(key)
    if (hash === undefined) return undefined
    const { placement, self } = core.replica.membership
    const { reports } = await this.#queries.ask(
      LAST_TIER,
      { rule, key },
      placement.owner(hash.hi) ?? self.id,
    )
    return reports[0]?.value ?? null
  }

  /** For a key without a known check: the default tier, or the first that counts if the default does not. */
  assume(rule: string, key: string): string | undefined {
    const tiers = this.#countedTiers(rule, key).map(({ tier }) => tier)
    return tiers.find((tier) => tier === this.#driver.book.tierOf(rule)) ?? tiers[0]
  }

  #countedTiers(name: string, key: string): readonly Matched[] {
    return this.#driver.book
      .inEachTier(name, key, this.#driver.timeMs())
      .filter(({ rule, tier, counter }) => countsTiersTogether(rule) && tier && counter)
  }
}
