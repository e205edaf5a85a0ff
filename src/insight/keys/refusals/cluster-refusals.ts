import type { ClusterQueries } from '../../../runtime/cluster/cluster-queries.ts'
import {
  isNumber,
  isOptionalText,
  isText,
  listOf,
  withFields,
} from '../../../runtime/cluster/node-reports.ts'
import type { Refusal } from './refusal.ts'
import { encodeCursor, isPositions, nodeInCursor, type Positions } from './refusal-cursor.ts'
import type { RefusalHistory, RefusalPage } from './refusal-history.ts'

const SUBJECT = 'refusals'
/** Refusals of each node that are listed without a cursor. */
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

/** Collects the last refusals of the whole cluster. */
export class ClusterRefusals {
  readonly #queries: Pick<ClusterQueries, 'ask'>

  /** `id`: that of this node. */
  constructor(
    history: Pick<RefusalHistory, 'after' | 'positionOfLast'>,
    queries: Pick<ClusterQueries, 'ask' | 'report'>,
    id: string,
  ) {
    this.#queries = queries
    queries.report(SUBJECT, (question) => {
      if (!isQuestion(question)) return undefined
      const { after, rule } = question
      const position = new Map(after).get(nodeInCursor(id)) ?? history.positionOfLast(LATEST)
      return history.after(position, (refusal) => rule === undefined || refusal.rule === rule)
    })
  }

  /** `positions`: those of the former request. Default: the latest refusals of each node. */
  async list(positions: Positions = new Map(), rule?: string): Promise<RefusalList> {
    const question: Question = { after: [...positions], rule }
    const { reports, missing } = await this.#queries.ask(SUBJECT, question)
    const next = new Map(positions)
    const refusals: Refusal[] = []
    for (const { id, value } of reports) {
      if (!isPage(value)) continue
      next.set(nodeInCursor(id), value.next)
      refusals.push(...value.refusals)
    }
    refusals.sort((a, b) => (a.time < b.time ? -1 : 1))
    return { refusals, next: encodeCursor(next), missing }
  }
}

const isQuestion = withFields<Question>({ after: isPositions, rule: isOptionalText })

const isRefusal = withFields<Refusal>({
  time: isText,
  node: isText,
  rule: isText,
  reason: isText,
  owner: isText,
  limit: isNumber,
  retryAfterMs: isNumber,
})
const isPage = withFields<RefusalPage>({ next: Number.isSafeInteger, refusals: listOf(isRefusal) })
