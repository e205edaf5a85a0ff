import type { NodeId } from '../../crdt/node-id.ts'
import type { RuleBook } from '../rules/book/rule-book.ts'
import { isTiered, type RuleDefinition } from '../rules/definition.ts'
import type { Driver } from '../runtime/driver.ts'

const PREVIOUS_RELEASE = /^0\.8\./

/**
 * Gives the driver its rules. While the cluster has a node of release 0.8, they count as that release
 * does: otherwise a key would get its quota in one counter from the old nodes, and in another from the
 * new ones. `CarriedUse` takes the usage along at each switch.
 *
 * Tokens that nodes admit in different counters do not add up, so all must switch at once. A node that
 * knows an old member says so in its description, and the others follow it. So the switch takes one
 * message in both directions, and a joining node learns the state from its first peer.
 */
export class PreviousRelease {
  readonly #driver: Driver
  /** Peers whose last description named the previous release. */
  readonly #old = new Set<NodeId>()
  /** Peers whose last description had `hasOlderMembers`. */
  readonly #witnesses = new Set<NodeId>()
  #book: RuleBook
  #isPresent = false

  constructor(driver: Driver) {
    this.#driver = driver
    this.#book = driver.book
    driver.onPeerDescribed((peer) => {
      const { release = '', hasOlderMembers } =
        driver.core.replica.peerMetadata.get(peer)?.description ?? {}
      this.#old[PREVIOUS_RELEASE.test(release) ? 'add' : 'delete'](peer)
      this.#witnesses[hasOlderMembers ? 'add' : 'delete'](peer)
      this.#update()
    })
    driver.onUpkeep(() => this.#update())
  }

  changeRules(book: RuleBook): void {
    this.#book = book
    this.#driver.changeRules(this.#isPresent ? asInPreviousRelease(book) : book)
  }

  #update(): void {
    const { membership, peerMetadata } = this.#driver.core.replica
    for (const peer of this.#old) {
      // A member that counts as dead may still answer checks beyond a split.
      const isMember = (membership.record(peer)?.state ?? 'left') !== 'left'
      const isGone = !isMember && !membership.isLinked(peer)
      if (isGone || peerMetadata.placesKeysDifferently(peer)) this.#old.delete(peer)
    }
    for (const peer of this.#witnesses) if (!membership.isLinked(peer)) this.#witnesses.delete(peer)
    if (peerMetadata.setOlderMembers(this.#old.size > 0)) this.#driver.flushSoon()
    const isPresent = this.#old.size + this.#witnesses.size > 0
    if (isPresent === this.#isPresent) return
    this.#isPresent = isPresent
    if (!this.#book.definitions.some(differs)) return
    this.changeRules(this.#book)
    // Peers with the same version of the rules send a joiner only the counters that it names.
    this.#driver.core.replica.onTablesAdded(this.#driver.timeMs())
  }
}

/** Tiers count apart unless the rule says otherwise. `Pro` is no tier, and counts in the default one. */
export function asInPreviousRelease(book: RuleBook): RuleBook {
  if (!book.definitions.some(differs)) return book
  const rules = book.definitions.map((rule): RuleDefinition => {
    if (!isTiered(rule.limits) || !differs(rule)) return rule
    return { ...rule, limits: { ...rule.limits, countsApart: true, isExact: true } }
  })
  return book.with({ ...book.definition, rules }, { version: book.version })
}

function differs({ limits }: RuleDefinition): boolean {
  return isTiered(limits) && !limits.countsTogether
}
