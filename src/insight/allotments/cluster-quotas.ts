import { QUERY_BODY_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { type ClusterQueries, defineQuery } from '../../runtime/cluster/cluster-queries.ts'
import {
  isBoolean,
  isNumber,
  isText,
  listOf,
  optional,
  withFields,
} from '../../runtime/cluster/node-reports.ts'

const UNLIMITED_MAX = 3
const UNLIMITED_LENGTH_MAX = 200
const WARNINGS_MAX = 10

/** The quota of one Envoy for one key. Rates are requests per second. */
export interface Quota {
  readonly rule: string
  readonly key: string
  /** The address of the Envoy's stream. */
  readonly gateway: string
  /** The Envoy's allotment as a fraction of the key's rate, from 0 to 1. */
  readonly share: number
  /** The Envoy's token bucket. With several rules, the strictest one determines it. */
  readonly rate: number
  readonly burst: number
  /** The rates of allowed and denied requests in the Envoy's last report. */
  readonly allowed: number
  readonly denied: number
}

/** The stream of one Envoy to this node. */
export interface QuotaStreamView {
  list(): Quota[]
  /** The kinds of buckets to which no limit applies, each once for each bucket. */
  unlimited(): string[]
  /** The features of the buckets' rules that do not work with quotas, and what applies instead. */
  warnings(): string[]
}

export interface QuotaSelection {
  readonly rule?: string | undefined
  /** The text of the key, or its hash if the nodes hash keys. */
  readonly key?: string | undefined
}

export interface ListedQuota extends Omit<Quota, 'key'> {
  readonly key?: string
  /** Instead of the key, if the node hashes keys. */
  readonly key_hash?: string
  /** The node to which the Envoy is connected. */
  readonly node: string
}

export interface QuotaList {
  /** The busiest key comes first. Within a key, the largest share comes first. */
  readonly quotas: readonly ListedQuota[]
  /** Whether the nodes have further quotas of the selection. */
  readonly more: boolean
  /** The number of streams from all Envoys. */
  readonly streams: number
  /** Some kinds of buckets to which no limit applies. */
  readonly unlimited: readonly string[]
  /** Some features of rules that do not work with quotas, and what applies instead. Default: none. */
  readonly warnings?: readonly string[]
  /** The nodes that have not answered. */
  readonly missing: readonly string[]
}

interface QuotaReport extends Pick<QuotaList, 'more' | 'streams' | 'unlimited'> {
  readonly quotas: readonly Quota[]
  readonly warnings: readonly string[]
}

const isQuota = withFields<Quota>({
  rule: isText,
  key: isText,
  gateway: isText,
  share: isNumber,
  rate: isNumber,
  burst: isNumber,
  allowed: isNumber,
  denied: isNumber,
})

const QUOTAS = defineQuery({
  subject: 'quotas',
  isQuestion: withFields<QuotaSelection>({ rule: optional(isText), key: optional(isText) }),
  isReport: withFields<QuotaReport>({
    quotas: listOf(isQuota),
    more: isBoolean,
    streams: Number.isInteger,
    unlimited: listOf(isText),
    warnings: listOf(isText),
  }),
})

export interface ClusterQuotasDependencies {
  readonly queries: Pick<ClusterQueries, 'ask' | 'answer'>
  /** The streams that are open now. */
  readonly streams: ReadonlySet<QuotaStreamView>
  /** The text of a key, or its hash. */
  readonly nameOf: (rule: string, key: string) => string
  readonly isHash: (key: string) => boolean
}

/** Collects the quotas that all nodes have assigned to their Envoys. */
export class ClusterQuotas {
  readonly #dependencies: ClusterQuotasDependencies

  constructor(dependencies: ClusterQuotasDependencies) {
    this.#dependencies = dependencies
    dependencies.queries.answer(QUOTAS, (selection) => this.#report(selection))
  }

  /** The quotas of the `length` busiest keys. */
  async list(selection: QuotaSelection, length: number): Promise<QuotaList> {
    const { queries, isHash } = this.#dependencies
    const { reports, missing } = await queries.ask(QUOTAS, selection)
    const ofNodes = reports.map(({ node, value }) => ({ ...value, node }))
    const keys = groupByKey(
      ofNodes.flatMap(({ node, quotas }) => quotas.map((one) => ({ ...one, node }))),
    )
    const quotas = keys
      .slice(0, length)
      .flatMap((ofKey) => ofKey.sort((a, b) => b.share - a.share))
      .map(({ key, ...quota }) => ({ ...quota, ...(isHash(key) ? { key_hash: key } : { key }) }))
    const warnings = someWarnings(ofNodes.flatMap((report) => report.warnings))
    return {
      quotas,
      more: keys.length > length || ofNodes.some(({ more }) => more),
      streams: ofNodes.reduce((sum, { streams }) => sum + streams, 0),
      unlimited: someOf(ofNodes.flatMap(({ unlimited }) => unlimited)),
      ...(warnings.length > 0 && { warnings }),
      missing,
    }
  }

  /** The quotas that this node has assigned. */
  listOwn(): Quota[] {
    return [...this.#dependencies.streams].flatMap((stream) => stream.list())
  }

  /**
   * Reports as many quotas as fit into a message, and not only the busiest keys: a key that is
   * quiet on this node may be the busiest of the cluster.
   */
  #report({ rule, key }: QuotaSelection): QuotaReport {
    const { streams, nameOf, isHash } = this.#dependencies
    const isByHash = key !== undefined && isHash(key)
    const selected = this.listOwn().filter((one) => {
      if (rule !== undefined && one.rule !== rule) return false
      return key === undefined || one.key === key || (isByHash && nameOf(one.rule, one.key) === key)
    })
    const quotas: Quota[] = []
    const unlimited = someOf([...streams].flatMap((stream) => stream.unlimited()))
    const warnings = someWarnings([...streams].flatMap((stream) => stream.warnings()))
    const report = { quotas, more: false, streams: streams.size, unlimited, warnings }
    let bytesLeft = QUERY_BODY_BYTES_MAX - Buffer.byteLength(JSON.stringify(report))
    for (const one of groupByKey(selected).flat()) {
      const quota = { ...one, key: nameOf(one.rule, one.key) }
      bytesLeft -= Buffer.byteLength(JSON.stringify(quota)) + 1
      if (bytesLeft < 0) break
      quotas.push(quota)
    }
    return { ...report, more: quotas.length < selected.length }
  }
}

function someOf(kinds: readonly string[]): string[] {
  const some = [...new Set(kinds)].slice(0, UNLIMITED_MAX)
  return some.map((kind) => kind.slice(0, UNLIMITED_LENGTH_MAX))
}

function someWarnings(warnings: readonly string[]): string[] {
  return [...new Set(warnings)].slice(0, WARNINGS_MAX)
}

/** The key with most requests comes first. */
function groupByKey<One extends Quota>(quotas: readonly One[]): One[][] {
  const groups = new Map<string, { requests: number; quotas: One[] }>()
  for (const quota of quotas) {
    const name = `${quota.rule}\n${quota.key}`
    const group = groups.get(name) ?? { requests: 0, quotas: [] }
    group.requests += quota.allowed + quota.denied
    group.quotas.push(quota)
    groups.set(name, group)
  }
  return [...groups.values()].sort((a, b) => b.requests - a.requests).map((one) => one.quotas)
}
