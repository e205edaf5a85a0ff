import { encodeCountsFrame, mergeSnapshotFrame } from '../../../cluster/wire/snapshot.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import { ruleOfLimitsName } from '../../core/limiter/tables/limits-name.ts'
import { type KeyInCounter, raiseUse, rowsOf } from '../../core/limiter/tables/raise-use.ts'
import type { Node } from '../../core/node/node.ts'
import { type ClusterQueries, defineQuery, type Query } from '../cluster/cluster-queries.ts'
import { isText, isUint32, listOf, orNull, withFields } from '../cluster/node-reports.ts'

interface NamedKey extends KeyHash {
  readonly counter: string
}

/** Counts as the frames of a snapshot, in base64. */
type Frames = readonly string[]

interface Raise {
  /** The name of its counter includes the limits of the key. */
  readonly target: NamedKey
  readonly sources: readonly NamedKey[]
  /** Those of the sources. */
  readonly counts: Frames
}

const isKey = withFields<NamedKey>({ counter: isText, hi: isUint32, lo: isUint32 })
const isFrames = listOf(isText)
const COUNTS = defineQuery({
  subject: 'counts of keys',
  isQuestion: listOf(isKey),
  isReport: isFrames,
})
const RAISE = defineQuery({
  subject: 'raise use',
  isQuestion: withFields<Raise>({ target: isKey, sources: listOf(isKey), counts: isFrames }),
  // Null if the owner lacks the counter.
  isReport: orNull(isFrames),
})

/** Maximum number of keys in one question, so that their counts fit into one report. */
const BATCH_KEYS_MAX = 16

/** Whether all owners have answered. It is no promise if this node is the only one. */
export type Outcome = boolean | Promise<boolean>

export interface KeyOwnersHost {
  readonly core: Node
  timeMs(): number
  flushSoon(): void
}

/** Reads and raises the counts of a key at its owner. This node merges the counts that it replies with. */
export class KeyOwners {
  readonly #host: KeyOwnersHost
  readonly #queries: ClusterQueries | undefined
  readonly #batches = new Map<NodeId, { readonly keys: NamedKey[]; readonly outcome: Outcome }>()

  constructor(host: KeyOwnersHost, queries: ClusterQueries | undefined) {
    this.#host = host
    this.#queries = queries
    queries?.answer(COUNTS, (keys) => this.#encode(this.#find(keys)))
    queries?.answer(RAISE, ({ target, sources, counts }) => {
      this.#merge(counts)
      const [key] = this.#find([target])
      if (key === undefined) return null
      this.#raiseHere(key, this.#find(sources))
      return this.#encode([key])
    })
  }

  /** Afterwards, this node has all counts of the key. */
  fetch(key: KeyInCounter): Outcome {
    const owner = this.#ownerOf(key)
    if (owner === undefined || owner === 'self') return owner === 'self'
    let batch = this.#batches.get(owner)
    if (batch === undefined || batch.keys.length >= BATCH_KEYS_MAX) {
      const keys: NamedKey[] = []
      const outcome = Promise.resolve().then(() => {
        this.#batches.delete(owner)
        return this.#ask(COUNTS, keys, owner)
      })
      batch = { keys, outcome }
      this.#batches.set(owner, batch)
    }
    batch.keys.push(nameOf(key))
    return batch.outcome
  }

  /** See `raiseUse`. Only the owner adds what is missing, so any number of nodes may ask for it. */
  raise(key: KeyInCounter, sources: readonly KeyInCounter[]): Outcome {
    const owner = this.#ownerOf(key)
    if (owner === 'self') this.#raiseHere(key, sources)
    if (owner === undefined || owner === 'self') return owner === 'self'
    // The owner may still have another rules file.
    const target = { ...nameOf(key), counter: key.counter.nameWithLimits() }
    return this.#ask(
      RAISE,
      { target, sources: sources.map(nameOf), counts: this.#encode(sources) },
      owner,
    )
  }

  #raiseHere(key: KeyInCounter, sources: readonly KeyInCounter[]): void {
    raiseUse(this.#host.core.limiter, key, sources, this.#host.timeMs())
    this.#host.flushSoon()
  }

  /** The next node of the ring replaces an owner that is silent, or that runs release 0.4.0. */
  #ownerOf({ counter, hash }: KeyInCounter): NodeId | 'self' | undefined {
    const { membership, regions, peerMetadata } = this.#host.core.replica
    const { placement } = counter.isPerRegion ? regions : membership
    const answers = (id: NodeId) =>
      membership.isLinked(id) &&
      !membership.hasMissedHeartbeat(id, this.#host.timeMs()) &&
      peerMetadata.get(id)?.description?.counters !== undefined
    const owner = placement
      .preferenceList(hash.hi, placement.members.length)
      .find((id) => id === membership.self.id || answers(id))
    return owner === membership.self.id ? 'self' : owner
  }

  async #ask<Question>(query: Query<Question, Frames | null>, question: Question, owner: NodeId) {
    const [report] = (await this.#queries?.ask(query, question, owner))?.reports ?? []
    if (!report?.value) return false
    this.#merge(report.value)
    return true
  }

  #find(keys: readonly NamedKey[]): KeyInCounter[] {
    return keys.flatMap(({ counter: name, hi, lo }) => {
      const { limiter } = this.#host.core
      const counter = limiter.rule(name)
      return counter === undefined ? [] : [{ counter, hash: { hi, lo } }]
    })
  }

  #encode(keys: readonly KeyInCounter[]): Frames {
    const counts = this.#host.core.limiter.countsOfRows(keys.flatMap(rowsOf), this.#host.timeMs())
    return counts.map((one) => Buffer.from(encodeCountsFrame(one)).toString('base64'))
  }

  #merge(frames: Frames): void {
    for (const frame of frames)
      mergeSnapshotFrame(this.#host.core.limiter, Buffer.from(frame, 'base64'), this.#host.timeMs())
  }
}

function nameOf({ counter, hash: { hi, lo } }: KeyInCounter): NamedKey {
  return { counter: ruleOfLimitsName(counter.rule.name), hi, lo }
}
