import type { Logger } from 'pino'
import { isKeyEntry, parseEntry } from '../../control/managed/limit-entry.ts'
import type { ManagedLimits } from '../../control/managed/managed-limits.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import type { Matched } from '../../rules/book/find-limits.ts'
import type {
  CheckObserver,
  ObservedCheck,
  ObservedCosts,
} from '../../rules/evaluation/check-observer.ts'
import { OTHER_DECISIONS, type RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { ClusterQueries } from '../../runtime/cluster/cluster-queries.ts'
import type { DescribedEvent } from '../../telemetry/timeline/copied-events.ts'
import type { Timeline } from '../../telemetry/timeline/timeline.ts'
import { ClusterComparison } from './comparison/cluster-comparison.ts'
import { NodeComparison } from './comparison/node-comparison.ts'
import { KeySearch } from './key-search.ts'
import { ClusterRefusals } from './refusals/cluster-refusals.ts'
import { type KeySources, withKeyTexts } from './refusals/event-keys.ts'
import { KeyRefusals } from './refusals/key-refusals.ts'
import { RefusalLog } from './refusals/refusal-log.ts'
import { ClusterTopKeys } from './top/cluster-top-keys.ts'
import { REPORTED_KEYS_MAX, TopKeys } from './top/top-keys.ts'
import { ClusterPeaks } from './usage/cluster-peaks.ts'
import { ClusterUsage } from './usage/cluster-usage.ts'
import { LimitDemand } from './usage/limit-demand.ts'
import { UsageHistory, type UsageHistoryOptions } from './usage/usage-history.ts'

/** Stands among the missing nodes for those whose names are not known. */
const BEHIND_SEEDS = 'the nodes behind unreached seeds'

export interface KeyInsightDependencies {
  readonly limits: Pick<
    ManagedLimits,
    'formerValue' | 'book' | 'hashesKeys' | 'ids' | 'nowMs' | 'rule'
  >
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  readonly self: { readonly id: string; readonly name: string }
  readonly log: Logger
  /** See `CheckCounters.catchUp`. Default: all answers are observed at once. */
  readonly catchUp?: () => void
  /** Gets the keys that are refused again and again, and knows the nodes that are gone. */
  readonly timeline: Pick<Timeline, 'observe' | 'lastsSinceMs' | 'goneSince'>
  /** Whether unknown nodes may run behind the seeds. Default: no. */
  readonly hasUnreachedSeeds?: () => boolean
  /** Where the usage of the last 30 days is stored, and its maximum size. Default: nowhere. */
  readonly usage?: Pick<UsageHistoryOptions, 'folder' | 'bytesMax'> | undefined
  /** How many keys of a counter this node knows. */
  readonly keysOf: (rule: string) => number
  /** Whether the log, the timeline and the usage have the texts of keys. Default: only their hashes. */
  readonly logsKeys?: boolean
  /** See `RefusalLogOptions`. */
  readonly logSecret?: Uint8Array | undefined
}

/** Knows who is being limited, for operators. */
export class KeyInsight implements CheckObserver {
  readonly #topKeys: TopKeys
  /** Only the stored usage needs it. */
  readonly #demand: LimitDemand | undefined
  readonly #refusalLog: RefusalLog
  /** The keys of the whole cluster that are refused most or use most. */
  readonly top: ClusterTopKeys
  /** The last refusals of the whole cluster. */
  readonly refusals: ClusterRefusals
  /** The refusals of one key in the whole cluster. */
  readonly keyRefusals: KeyRefusals
  readonly search: KeySearch
  readonly #keySources: KeySources
  readonly #usageHistory: UsageHistory | undefined
  /** What one key has used in the last 30 days, on all nodes. */
  readonly usage: ClusterUsage
  /** The most that keys have used in one minute, hour or day. */
  readonly peaks: ClusterPeaks
  /** The decisions of this node beside those of another limiter. */
  readonly nodeComparison: NodeComparison
  /** The same of the whole cluster. */
  readonly comparison: ClusterComparison
  /** A key as operators see it: its text, or its hash if the node hashes keys. */
  readonly shownKey: (rule: string, key: string) => string

  constructor(dependencies: KeyInsightDependencies) {
    const { limits, queries, self, log, timeline, usage, keysOf, logsKeys = false } = dependencies
    const { ids, hashesKeys, nowMs } = limits
    const hashOf = (name: string, key: string) =>
      ids.hashOf(ids.idOf({ kind: 'key', name, key }, limits.rule(name)))
    const book = () => limits.book
    const isHash = (key: string) => ids.isHash(key)
    const nameOf = (counter: string, key: string) =>
      logsKeys ? key : hashOf(ruleNameOf(counter), key)
    const history = usage && new UsageHistory({ ...usage, nameOf, log })
    this.#usageHistory = history
    const goneWithin = (forMs: number) => {
      const gone = timeline.goneSince(nowMs() - forMs)
      return dependencies.hasUnreachedSeeds?.() ? [...gone, BEHIND_SEEDS] : gone
    }
    this.usage = new ClusterUsage({ history, queries, goneWithin, hashOf, nowMs })
    this.#topKeys = new TopKeys(Math.random, hashesKeys ? hashOf : undefined, (...minute) => {
      history?.add(...minute)
    })
    if (dependencies.catchUp) this.#topKeys.catchUp = dependencies.catchUp
    this.#demand = history && new LimitDemand(Math.random, (...minute) => history.add(...minute))
    // The first minute begins now.
    this.#demand?.tick(nowMs())
    this.#topKeys.tick(nowMs())
    this.top = new ClusterTopKeys({ topKeys: this.#topKeys, queries, goneWithin, book, isHash })
    this.peaks = new ClusterPeaks({
      history,
      queries,
      goneWithin,
      top: this.top,
      hashOf,
      keysOf,
      book,
      nowMs,
    })
    const shownKey = hashesKeys ? hashOf : (_rule: string, key: string) => key
    this.shownKey = shownKey
    this.nodeComparison = new NodeComparison({ nodeName: self.name, nowMs, book, nameOf: shownKey })
    this.comparison = new ClusterComparison({
      comparison: this.nodeComparison,
      queries,
      book,
      isHash,
    })
    this.#refusalLog = new RefusalLog({
      log,
      timeline,
      nodeName: self.name,
      hashOf,
      nowMs,
      showsKeys: !hashesKeys,
      logsKeys,
      logSecret: dependencies.logSecret,
    })
    const refusals = this.#refusalLog.history
    this.refusals = new ClusterRefusals(refusals, queries, self.id)
    const ofRefusals = { topKeys: this.#topKeys, history: refusals, queries }
    this.keyRefusals = new KeyRefusals({ ...ofRefusals, log: this.#refusalLog })
    const showsKeys = !hashesKeys
    this.#keySources = {
      hashOf,
      storedKey: (hash) => {
        if (!isHash(hash)) return undefined
        const entry = parseEntry(limits.formerValue(ids.idOfHash(hash)))
        return showsKeys && entry !== undefined && isKeyEntry(entry) ? entry.key : undefined
      },
      keysOf: async (rule) => {
        if (!showsKeys || logsKeys) return []
        const { rules } = await this.top.list({ order: 'refused', rule, length: REPORTED_KEYS_MAX })
        const listed = rules.flatMap(({ keys }) => keys.flatMap(({ key }) => key ?? []))
        return [...refusals.keysOf(rule), ...listed]
      },
    }
    this.search = new KeySearch({ ...ofRefusals, showsKeys })
  }

  /** See `withKeyTexts`. A node that hashes keys has no texts. */
  withKeyTexts(events: readonly DescribedEvent[]): Promise<readonly DescribedEvent[]> {
    return withKeyTexts(events, this.#keySources)
  }

  observe(answer: RuleAnswer, check: ObservedCheck, costs: ObservedCosts): void {
    const { compare: other } = check
    // A program without types can pass any value. Without this, each would count as a refusal.
    if (other !== undefined && OTHER_DECISIONS.includes(other)) {
      this.nodeComparison.add(answer.matched?.key ?? check.key ?? '', answer, other)
    }
    if (answer.each === undefined) {
      this.#count(answer, check, typeof costs === 'object' ? costs[0] : costs)
      return
    }
    for (const [at, one] of answer.each.entries()) {
      // If another rule has refused the request, this one has given its tokens back.
      const isUndone = one.allowed && one.reason !== 'shadow' && !answer.allowed
      if (!isUndone) this.#count(one, check, typeof costs === 'object' ? costs[at] : costs)
    }
  }

  /** Counts requests that an Envoy has decided by its quota, and has reported as sums. */
  observeReported(matched: Matched, allowed: number, denied: number): void {
    this.#topKeys.addSums(matched.rule.name, matched.key, allowed, denied)
    this.#demand?.add(matched, allowed + denied, 1)
  }

  observeCharge(matched: Matched, tokens: number): void {
    this.observeReported(matched, tokens, 0)
  }

  /** The key is empty if the request has no value for it. */
  #count(answer: RuleAnswer, check: ObservedCheck, cost = answer.matched?.rule.cost ?? 1): void {
    const key = answer.matched?.key ?? check.key ?? ''
    this.#topKeys.add(key, cost, answer)
    if (answer.matched !== undefined) this.#demand?.add(answer.matched, cost)
    const isRefused = !answer.allowed || answer.reason === 'shadow'
    if (isRefused && key !== '') this.#demand?.addRefusal(answer.rule, key, cost)
    if (!answer.allowed && cost > 0) this.#refusalLog.add(key, answer, check.traceparent)
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    this.#topKeys.tick(nowMs)
    this.#demand?.tick(nowMs)
    this.#refusalLog.tick(nowMs)
    this.#usageHistory?.tick(nowMs)
  }

  /** Stores the usage. */
  async close(nowMs: number): Promise<void> {
    this.#topKeys.close()
    this.#demand?.close()
    await this.#usageHistory?.save(nowMs)
  }
}
