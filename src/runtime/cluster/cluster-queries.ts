import type {
  QueryMessage,
  QuestionMessage,
  ReportMessage,
} from '../../../cluster/query/query-message.ts'
import type { Replica } from '../../../cluster/replica.ts'
import { QUERY_BODY_BYTES_MAX } from '../../../cluster/resource-limits.ts'
import type { Transport } from '../../../cluster/transport.ts'
import { encodeMessage } from '../../../cluster/wire/message-codec.ts'
import type { NodeId } from '../../../crdt/node-id.ts'

/** Questions that wait for reports. Further ones are answered by this node alone. */
const WAITING_MAX = 256
export const QUERY_TIMEOUT_MS = 1_000

/**
 * Answers a question with a JSON value, or with undefined if the question makes no sense. It may return a
 * promise, which never rejects.
 */
export type Reporter = (question: unknown) => unknown

export interface Report {
  readonly id: NodeId
  /** The name of the node. */
  readonly node: string
  readonly value: unknown
}

export interface Reports {
  /** The report of this node comes first. */
  readonly reports: readonly Report[]
  /** The names of active members that have not answered. */
  readonly missing: readonly string[]
}

interface Waiting {
  readonly missing: Map<NodeId, string>
  readonly reports: Report[]
  readonly finish: () => void
}

/**
 * Collects what all nodes know, for operators and adaptive limits. No check waits for it: a node may
 * answer late or not at all.
 */
export class ClusterQueries {
  readonly #reporters = new Map<string, Reporter>()
  readonly #waiting = new Map<number, Waiting>()
  readonly #replica: Pick<Replica, 'membership' | 'peerMetadata'>
  readonly #transport: Pick<Transport, 'send'> | undefined
  #lastId = 0

  constructor(
    replica: Pick<Replica, 'membership' | 'peerMetadata'>,
    transport: Pick<Transport, 'send'> | undefined,
  ) {
    this.#replica = replica
    this.#transport = transport
  }

  /** Answers questions about `subject` from now on, also those of this node. */
  report(subject: string, reporter: Reporter): void {
    this.#reporters.set(subject, reporter)
  }

  /** Asks all nodes, or `only` this one, and waits for them at most `timeoutMs`. */
  async ask(
    subject: string,
    question: unknown,
    timeoutMs = QUERY_TIMEOUT_MS,
    only?: NodeId,
  ): Promise<Reports> {
    const { membership } = this.#replica
    const reports: Report[] = []
    const isAsked = (id: NodeId) => only === undefined || id === only
    const own = isAsked(membership.self.id) ? this.#reporters.get(subject)?.(question) : undefined
    const others = membership.otherActiveMembers().filter(isAsked)
    const missing = new Map(others.map((id) => [id, membership.record(id)?.name ?? id]))
    if (this.#waiting.size < WAITING_MAX) {
      this.#lastId += 1
      const id = this.#lastId
      const message = { type: 'question', id, subject, body: JSON.stringify(question) } as const
      const asked = others.filter((other) => this.#send(other, message))
      if (asked.length > 0) await this.#collect(id, { missing, reports }, asked.length, timeoutMs)
    }
    const value = await own
    const { id, name: node } = membership.self
    if (value !== undefined) reports.unshift({ id, node, value })
    return { reports, missing: [...missing.values()] }
  }

  onMessage(from: NodeId, message: QueryMessage): void {
    if (message.type === 'question') void this.#answer(from, message)
    else this.#onReport(from, message)
  }

  #collect(
    id: number,
    { missing, reports }: Pick<Waiting, 'missing' | 'reports'>,
    expected: number,
    timeoutMs: number,
  ): Promise<void> {
    return new Promise((resolve) => {
      let open = expected
      const end = () => {
        clearTimeout(timer)
        this.#waiting.delete(id)
        resolve()
      }
      const timer = setTimeout(end, timeoutMs)
      const finish = () => {
        open -= 1
        if (open === 0) end()
      }
      this.#waiting.set(id, { missing, reports, finish })
    })
  }

  async #answer(from: NodeId, { id, subject, body }: QuestionMessage): Promise<void> {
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
    const node = waiting?.missing.get(from)
    const value = parseJson(body)
    if (waiting === undefined || node === undefined || value === undefined) return
    waiting.missing.delete(from)
    waiting.reports.push({ id: from, node, value })
    waiting.finish()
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
