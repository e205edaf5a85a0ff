import type { Replica } from '../../../cluster/replica.ts'
import { decodeMessage } from '../../../cluster/wire/message-codec.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { ClusterQueries, defineQuery } from '../../../src/runtime/cluster/cluster-queries.ts'

const isAnything = (_value: unknown): _value is unknown => true

/** Members that only ask each other questions. Messages arrive at once, and ids equal names. */
export class QueryNetwork {
  /** The members. One without queries is not linked, so no node waits for it. */
  readonly members = new Map<string, ClusterQueries | undefined>()
  /** The bodies of the reports to the last question. */
  reports: string[] = []

  /** Adds a member, or restarts it. */
  join(name: string): ClusterQueries {
    const id = name as NodeId
    const membership = {
      self: { id, name },
      otherActiveMembers: () => [...this.members.keys()].filter((other) => other !== name),
      record: (other: NodeId) => ({ name: other }),
    }
    const peerMetadata = { protocolVersion: () => PROTOCOL_VERSION }
    const replica = { membership, peerMetadata } as unknown as Replica
    const queries = new ClusterQueries(replica, { send: (to, frame) => this.#send(id, to, frame) })
    this.members.set(name, queries)
    return queries
  }

  /** Adds a member that reports `value` about `subject`, as one of another release might. */
  joinReporting(name: string, subject: string, value: unknown): void {
    const query = defineQuery({ subject, isQuestion: isAnything, isReport: isAnything })
    this.join(name).answer(query, () => value)
  }

  joinUnlinked(name: string): void {
    this.members.set(name, undefined)
  }

  #send(from: NodeId, to: NodeId, frame: Uint8Array): boolean {
    const receiver = this.members.get(to)
    if (receiver === undefined) return false
    const decoded = decodeMessage(frame, from)
    const message = decoded.type === 'message' ? decoded.message : undefined
    if (message?.type === 'question') this.reports = []
    else if (message?.type === 'report') this.reports.push(message.body)
    else throw new Error(`${from} has sent a frame that is neither a question nor a report`)
    queueMicrotask(() => receiver.onMessage(from, message))
    return true
  }
}
