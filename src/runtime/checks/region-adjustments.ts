import type { HashedCheckRequest } from '../../core/limiter/check.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import { type ClusterQueries, defineQuery } from '../cluster/cluster-queries.ts'
import { isBoolean, isText, isUint32, oneOf, withFields } from '../cluster/node-reports.ts'
import type { Driver } from '../driver.ts'

/** The change that a settlement makes to one counter. */
export interface Correction extends Pick<HashedCheckRequest, 'rule' | 'key' | 'cost'> {
  readonly action: 'undo' | 'penalise'
  /** How long ago the tokens were taken. */
  readonly ageMs: number
}

const CORRECT = defineQuery({
  subject: 'correct in region',
  isQuestion: withFields<Correction>({
    action: oneOf(['undo', 'penalise']),
    rule: isText,
    key: withFields<KeyHash>({ hi: isUint32, lo: isUint32 }),
    cost: isUint32,
    ageMs: isUint32,
  }),
  isReport: isBoolean,
})

/**
 * Each region has its own counts of a limit per region. A reservation can be settled at any node, so its
 * correction may have to go to the region that has counted its tokens.
 */
export class RegionAdjustments {
  readonly #driver: Driver
  readonly #queries: Pick<ClusterQueries, 'ask' | 'answer'>

  constructor(driver: Driver, queries: Pick<ClusterQueries, 'ask' | 'answer'>) {
    this.#driver = driver
    this.#queries = queries
    queries.answer(CORRECT, async (correction) => (await this.here(correction)).type === 'answer')
  }

  /** Empty for the nodes without a region. */
  get ownRegion(): string {
    return this.#driver.core.replica.regions.own ?? ''
  }

  /** `returnsAll`: beside permits, the tokens of the other limits return, too. */
  here(
    { action, rule, key, cost, ageMs }: Correction,
    returnsAll = false,
  ): ReturnType<Driver['execute']> {
    const request =
      action === 'undo'
        ? ({ rule, key, cost, ageMs, isSettlement: returnsAll ? undefined : true } as const)
        : { rule, key, cost }
    return this.#driver.execute(action, request)
  }

  /** Asks one node of the region, once. If that does not answer, the region keeps the estimate. */
  async elsewhere(region: string, correction: Correction): Promise<void> {
    const { membership, regions } = this.#driver.core.replica
    const member = membership.otherActiveMembers().find((id) => {
      return (regions.of(id) ?? '') === region && membership.isLinked(id)
    })
    if (member !== undefined) await this.#queries.ask(CORRECT, correction, member)
  }
}
