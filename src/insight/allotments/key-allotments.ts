import { NO_PROXY, WHOLE_SHARE } from '../../../cluster/regions/allotment-messages.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import type { Node } from '../../core/node/node.ts'
import type { ClusterQueries } from '../../runtime/cluster/cluster-queries.ts'
import type { AllotmentOfKey } from './allotment-of-key.ts'

const SUBJECT = 'parts of key'
/** As long as the question for the refusals of a key, which all nodes get at the same time. */
const TIMEOUT_MS = 500
/** The largest parts that an owner reports. All parts of a key may not fit into one message. */
const REPORTED_ALLOTMENTS_MAX = 256
const HASH = /^[0-9a-f]{16}$/

type ReportedAllotment = readonly [node: NodeId, share: number, proxy: number]

/** Asks the owner of a key who holds its parts. */
export class KeyAllotments {
  readonly #replica: Node['replica']
  readonly #queries: Pick<ClusterQueries, 'ask'>

  constructor(
    { replica, allotments }: Pick<Node, 'replica' | 'allotments'>,
    queries: Pick<ClusterQueries, 'ask' | 'report'>,
    nowMs: () => number,
  ) {
    this.#replica = replica
    this.#queries = queries
    queries.report(SUBJECT, (hash): ReportedAllotment[] | undefined => {
      const key = parseHash(hash)
      if (key === undefined) return undefined
      const largestFirst = allotments.ledger
        .allotmentsOf(key, nowMs())
        .toSorted((a, b) => b.share - a.share)
      return largestFirst
        .slice(0, REPORTED_ALLOTMENTS_MAX)
        .map(({ node, share, proxy }) => [node, share, proxy])
    })
  }

  /**
   * `hash`: that of a `KeyInspection`. The largest part comes first. Undefined if the key has none,
   * or if its owner does not answer.
   */
  async find(hash: string | undefined): Promise<AllotmentOfKey[] | undefined> {
    const { membership, regions } = this.#replica
    const key = parseHash(hash)
    const owner = key && membership.placement.owner(key.hi)
    if (owner === undefined || !regions.knowsRegions(owner)) return undefined
    const { reports } = await this.#queries.ask(SUBJECT, hash, TIMEOUT_MS, owner)
    const reported = reports[0]?.value
    if (!Array.isArray(reported) || reported.length === 0) return undefined
    return reported.filter(isReportedAllotment).map(([id, share, proxy]) => {
      const region = regions.of(id)
      return {
        ...(region !== undefined && { region }),
        node: membership.record(id)?.name ?? id,
        percent: Math.floor((1_000 * share) / WHOLE_SHARE) / 10,
        ...(proxy !== NO_PROXY && { proxy }),
      }
    })
  }
}

function parseHash(text: unknown): KeyHash | undefined {
  if (typeof text !== 'string' || !HASH.test(text)) return undefined
  return { hi: Number.parseInt(text.slice(0, 8), 16), lo: Number.parseInt(text.slice(8), 16) }
}

/** Nodes of later releases may report something else. */
function isReportedAllotment(value: unknown): value is ReportedAllotment {
  if (!Array.isArray(value)) return false
  const [node, share, proxy] = value
  return typeof node === 'string' && Number.isFinite(share) && Number.isInteger(proxy)
}
