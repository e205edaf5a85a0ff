import type {
  QueryMessage,
  QuestionMessage,
  ReportMessage,
} from '../../../cluster/query/query-message.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { Transport } from '../../../cluster/transport.ts'
import { encodeMessage } from '../../../cluster/wire/message-codec.ts'
import { QUERY_BODY_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { type OnDefect, throwUncaught } from '../defects.ts'

/** Questions that wait for reports. Further ones are answered by this node alone. */
const WAITING_MAX = 256
const DEFAULT_TIMEOUT_MS = 1_000

/** A question that nodes ask each other, and the report with which they answer. Both are JSON. */
export interface Query<Question, Report> {
  /** Names the query on the wire, so it never changes. */
  readonly subject: string
  /** A node does not answer a question that fails this test. */
  readonly isQuestion: (value: unknown) => value is Question
  /** A node whose report fails this test counts as a node that has not answered. */
  readonly isReport: (value: unknown) => value is Report
  /** Maximum time to wait for the other nodes. */
  readonly timeoutMs: number
}

/**
 * Nodes of neighbouring releases form one cluster. So both tests must accept all that the previous
 * release sends, and ignore fields that they do not know. `timeoutMs` is one second by default.
 */
export function defineQuery<Question, Report>(
  query: Omit<Query<Question, Report>, 'timeoutMs'> & { readonly timeoutMs?: number },
): Query<Question, Report> {
  return { timeoutMs: DEFAULT_TIMEOUT_MS, ...query }
}

/** Returns the report of this node, or undefined to stay silent. It must not throw or reject. */
export type Reporter<Question, Report> = (
  question: Question,
) => Report | undefined | Promise<Report | undefined>

export interface NodeReport<Report> {
  readonly id: NodeId
  /** The name of the node. */
  readonly node: string
  readonly value: Report
}

export interface Reports<Report> {
  /** The report of this node comes first. */
  readonly reports: readonly NodeReport<Report>[]
  /** The names of active members that have not answered in time, or whose report is not valid. */
  readonly missing: readonly string[]
}

/** A question that waits for the reports of other nodes. */
interface Waiting {
  /** The nodes that got the question and have not replied yet. */
  readonly pending: Set<NodeId>
  /** The replies so far, not validated. */
  readonly replies: Map<NodeId, unknown>
  readonly finish: () => void
}

/**
 * Collects what all nodes know, for operators, adaptive limits and carried use. A node may
 * answer late or not at all.
 */
export class ClusterQueries {
  readonly #reporters = new Map<string, (question: unknown) => unknown>()
  readonly #waiting = new Map<number, Waiting>()
  readonly #replica: Pick<Replica, 'membership' | 'peerMetadata'>
  readonly #transport: Pick<Transport, 'send'> | undefined
  readonly #onDefect: OnDefect
  #lastId = 0

  constructor(
    replica: Pick<Replica, 'membership' | 'peerMetadata'>,
    transport: Pick<Transport, 'send'> | undefined,
    onDefect = throwUncaught,
  ) {
    this.#onDefect = onDefect
    this.#replica = replica
    this.#transport = transport
  }

  /** Answers the valid questions of `query` from now on, also those of this node. */
  answer<Question, Report>(
    query: Query<Question, Report>,
    reporter: Reporter<NoInfer<Question>, NoInfer<Report>>,
  ): void {
    this.#reporters.set(query.subject, (question) => {
      return query.isQuestion(question) ? reporter(question) : undefined
    })
  }

  /** Asks all active members, including this node, or `only` some of them. */
  async ask<Question, Report>(
    query: Query<Question, Report>,
    question: NoInfer<Question>,
    only?: NodeId | readonly NodeId[],
  ): Promise<Reports<Report>> {
    const { membership } = this.#replica
    const { self } = membership
    const isAsked = (id: NodeId) =>
      typeof only === 'object' ? only.includes(id) : id === (only ?? id)
    const ownReply = isAsked(self.id) ? this.#reporters.get(query.subject)?.(question) : undefined
    const others = membership.otherActiveMembers().filter(isAsked)
    const missing = new Map(others.map((id) => [id, membership.record(id)?.name ?? id]))
    const replies = await this.#askOthers(others, query, JSON.stringify(question))
    const own = await ownReply
    if (own !== undefined) missing.set(self.id, self.name)
    const reports: NodeReport<Report>[] = []
    for (const [id, value] of [[self.id, own] as const, ...replies]) {
      const node = missing.get(id)
      if (node === undefined || !query.isReport(value)) continue
      missing.delete(id)
      reports.push({ id, node, value })
    }
    return { reports, missing: [...missing.values()] }
  }

  /** Call it when the node stops. No question waits for further reports. */
  endWaiting(): void {
    for (const { finish } of this.#waiting.values()) finish()
  }

  onMessage(from: NodeId, message: QueryMessage): void {
    if (message.type === 'question') this.#onQuestion(from, message).catch(this.#onDefect)
    else this.#onReport(from, message)
  }

  /** Returns the replies that arrive in time, in the order of their arrival. */
  async #askOthers(
    others: readonly NodeId[],
    { subject, timeoutMs }: { readonly subject: string; readonly timeoutMs: number },
    body: string,
  ): Promise<ReadonlyMap<NodeId, unknown>> {
    const replies = new Map<NodeId, unknown>()
    if (this.#waiting.size >= WAITING_MAX) return replies
    this.#lastId += 1
    const id = this.#lastId
    const message = { type: 'question', id, subject, body } as const
    const pending = new Set(others.filter((other) => this.#send(other, message)))
    if (pending.size === 0) return replies
    return new Promise((resolve) => {
      const finish = () => {
        clearTimeout(timer)
        this.#waiting.delete(id)
        resolve(replies)
      }
      const timer = setTimeout(finish, timeoutMs)
      this.#waiting.set(id, { pending, replies, finish })
    })
  }

  async #onQuestion(from: NodeId, { id, subject, body }: QuestionMessage): Promise<void> {
    const value = await this.#reporters.get(subject)?.(parseJson(body))
    if (value === undefined) return
    this.#send(from, { type: 'report', id, body: JSON.stringify(value) })
  }

  /**
   * Returns false if the node cannot get the message: it is not linked, or the message is too long. A
   * node blocks peers that send such messages.
   */
  #send(to: NodeId, message: QueryMessage): boolean {
    if (Buffer.byteLength(message.body) > QUERY_BODY_BYTES_MAX) return false
    const { membership, peerMetadata } = this.#replica
    const version = peerMetadata.protocolVersion(to)
    const frame = encodeMessage(message, membership.self.id, version)
    return this.#transport?.send(to, frame) === true
  }

  #onReport(from: NodeId, { id, body }: ReportMessage): void {
    const waiting = this.#waiting.get(id)
    if (!waiting?.pending.delete(from)) return
    waiting.replies.set(from, parseJson(body))
    if (waiting.pending.size === 0) waiting.finish()
  }
}

/** Returns undefined if the text is no JSON. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
