import { type ClusterQueries, defineQuery } from '../../../runtime/cluster/cluster-queries.ts'
import {
  isNumber,
  isText,
  listOf,
  optional,
  withFields,
} from '../../../runtime/cluster/node-reports.ts'
import type { Refusal } from './refusal.ts'
import { encodeCursor, isPositions, nodeInCursor, type Positions } from './refusal-cursor.ts'
import type { RefusalHistory, RefusalPage } from './refusal-history.ts'

/** The number of refusals that each node lists if the request has no cursor. */
const LATEST = 100

interface Question {
  readonly after: readonly (readonly [node: string, position: number])[]
  readonly rule?: string | undefined
}

export interface RefusalList {
  /** The earliest comes first. */
  readonly refusals: readonly Refusal[]
  /** For the next request, which returns only what has been added. */
  readonly next: string
  /** The nodes that have not answered. Their refusals follow later. */
  readonly missing: readonly string[]
}

const isRefusal = withFields<Refusal>({
  time: isText,
  since: optional(isText),
  node: isText,
  rule: isText,
  key: optional(isText),
  key_hash: optional(isText),
  reason: isText,
  limit: isNumber,
  retryAfterMs: isNumber,
  owner: isText,
  trace_id: optional(isText),
})

const REFUSALS = defineQuery({
  subject: 'refusals',
  isQuestion: withFields<Question>({ after: isPositions, rule: optional(isText) }),
  isReport: withFields<RefusalPage>({ next: Number.isSafeInteger, refusals: listOf(isRefusal) }),
})

/** Collects the last refusals of the whole cluster. */
export class ClusterRefusals {
  readonly #queries: Pick<ClusterQueries, 'ask'>

  /** `id`: that of this node. */
  constructor(
    history: Pick<RefusalHistory, 'after' | 'positionOfLast'>,
    queries: Pick<ClusterQueries, 'ask' | 'answer'>,
    id: string,
  ) {
    this.#queries = queries
    queries.answer(REFUSALS, ({ after, rule }) => {
      const position = new Map(after).get(nodeInCursor(id)) ?? history.positionOfLast(LATEST)
      return history.after(position, (refusal) => rule === undefined || refusal.rule === rule)
    })
  }

  /** `positions`: those of the former request. Default: the latest refusals of each node. */
  async list(positions: Positions = new Map(), rule?: string): Promise<RefusalList> {
    const { reports, missing } = await this.#queries.ask(REFUSALS, { after: [...positions], rule })
    const next = new Map(positions)
    const refusals: Refusal[] = []
    for (const { id, value } of reports) {
      next.set(nodeInCursor(id), value.next)
      refusals.push(...value.refusals)
    }
    refusals.sort((a, b) => (a.time < b.time ? -1 : 1))
    return { refusals, next: encodeCursor(next), missing }
  }
}
