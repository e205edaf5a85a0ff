import { NO_PROXY, WHOLE_SHARE } from '../../../cluster/regions/allotment-messages.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import type { Node } from '../../core/node/node.ts'
import { type ClusterQueries, defineQuery } from '../../runtime/cluster/cluster-queries.ts'
import { isNumber, isText, listOf } from '../../runtime/cluster/node-reports.ts'
import type { AllotmentOfKey } from './allotment-of-key.ts'

/** An owner reports only the largest allotments, because all of them may not fit into a message. */
const REPORTED_ALLOTMENTS_MAX = 256
const HASH = /^[0-9a-f]{16}$/

type ReportedAllotment = readonly [node: NodeId, share: number, proxy: number]

const ALLOTMENTS_OF_KEY = defineQuery({
  subject: 'parts of key',
  isQuestion: isHashText,
  isReport: listOf(isReportedAllotment),
  // The same as for the refusals of a key, because an explanation waits for both at once.
  timeoutMs: 500,
})

/** Asks the owner of a key who holds its allotments. */
export class KeyAllotments {
  readonly #replica: Node['replica']
  readonly #queries: Pick<ClusterQueries, 'ask'>

  constructor(
    { replica, allotments }: Pick<Node, 'replica' | 'allotments'>,
    queries: Pick<ClusterQueries, 'ask' | 'answer'>,
    nowMs: () => number,
  ) {
    this.#replica = replica
    this.#queries = queries
    queries.answer(ALLOTMENTS_OF_KEY, (hash) => {
      const largestFirst = allotments.ledger
        .allotmentsOf(parseHash(hash), nowMs())
        .toSorted((a, b) => b.share - a.share)
      return largestFirst
        .slice(0, REPORTED_ALLOTMENTS_MAX)
        .map(({ node, share, proxy }): ReportedAllotment => [node, share, proxy])
    })
  }

  /**
   * Returns the allotments of the key with this `KeyInspection.hash`, the largest first. Undefined
   * if the key has none, or if its owner does not answer.
   */
  async find(hash: string | undefined): Promise<AllotmentOfKey[] | undefined> {
    const { membership, regions } = this.#replica
    if (!isHashText(hash)) return undefined
    const owner = membership.placement.owner(parseHash(hash).hi)
    if (owner === undefined || !regions.isDescribed(owner)) return undefined
    const { reports } = await this.#queries.ask(ALLOTMENTS_OF_KEY, hash, owner)
    const reported = reports[0]?.value
    if (reported === undefined || reported.length === 0) return undefined
    return reported.map(([id, share, proxy]) => {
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

function isHashText(value: unknown): value is string {
  return isText(value) && HASH.test(value)
}

function parseHash(text: string): KeyHash {
  return { hi: Number.parseInt(text.slice(0, 8), 16), lo: Number.parseInt(text.slice(8), 16) }
}

function isReportedAllotment(value: unknown): value is ReportedAllotment {
  if (!Array.isArray(value)) return false
  const [node, share, proxy] = value
  return isText(node) && isNumber(share) && Number.isInteger(proxy)
}
