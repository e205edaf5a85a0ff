import { encodeCountsFrame, mergeSnapshotFrame } from '../../../cluster/wire/snapshot.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import { ruleOfLimitsName } from '../../core/limiter/tables/limits-name.ts'
import { type KeyInCounter, keyIn, raiseUse, rowsOf } from '../../core/limiter/tables/raise-use.ts'
import type { Node } from '../../core/node/node.ts'
import { type ClusterQueries, defineQuery } from '../cluster/cluster-queries.ts'
import { isText, isUint32, listOf, orNull, withFields } from '../cluster/node-reports.ts'

interface NamedKey extends KeyHash {
  readonly counter: string
}

/** Counts as the frames of a snapshot, in base64. */
type Frames = readonly string[]

/** A key whose counts are wanted. Before that, its use is raised to that of the `sources`, if it has any. */
export interface KeyRequest<Key = KeyInCounter> {
  readonly key: Key
  readonly sources: readonly Key[]
}

const isKey = withFields<NamedKey>({ counter: isText, hi: isUint32, lo: isUint32 })
const COUNTS = defineQuery({
  subject: 'counts of keys',
  isQuestion: withFields<{ requests: readonly KeyRequest<NamedKey>[]; countsOfSources: Frames }>({
    requests: listOf(withFields<KeyRequest<NamedKey>>({ key: isKey, sources: listOf(isKey) })),
    countsOfSources: listOf(isText),
  }),
  // Null if the owner lacks a counter that it should raise.
  isReport: orNull(listOf(isText)),
})

/** Maximum number of keys in one question, so that their counts fit into one report. */
const BATCH_KEYS_MAX = 32

/** Whether the owners have answered. It is a promise only if another node was asked. */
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
  readonly #batches = new Map<
    NodeId,
    { readonly requests: KeyRequest[]; readonly outcome: Outcome }
  >()

  constructor(host: KeyOwnersHost, queries: ClusterQueries | undefined) {
    this.#host = host
    this.#queries = queries
    queries?.answer(COUNTS, ({ requests, countsOfSources }) => {
      this.#merge(countsOfSources)
      const found = requests.flatMap((request) => {
        return this.#find([request.key]).map((key) => ({
          key,
          sources: this.#find(request.sources),
        }))
      })
      this.raiseHere(found)
      const isComplete = found.filter(hasSources).length === requests.filter(hasSources).length
      return isComplete ? this.#encode(found.map(({ key }) => key)) : null
    })
  }

  /** Afterwards, this node has all counts of the key. */
  ask(request: KeyRequest): Outcome {
    const owner = this.#ownerOf(request.key)
    if (owner === 'self') this.raiseHere([request])
    if (owner === undefined || owner === 'self') return owner === 'self'
    if (hasSources(request))
      this.#host.core.overshoot.onCarriedUse(request.key.counter, request.key.hash)
    let batch = this.#batches.get(owner)
    if (batch === undefined || batch.requests.length >= BATCH_KEYS_MAX) {
      const requests: KeyRequest[] = []
      batch = { requests, outcome: Promise.resolve().then(() => this.#send(requests, owner)) }
      this.#batches.set(owner, batch)
    }
    batch.requests.push(request)
    return batch.outcome
  }

  /** See `raiseUse`. It is best done at the owner, which has all counts of the key. */
  raiseHere(requests: readonly KeyRequest[]): void {
    const { limiter, replica } = this.#host.core
    const nowMs = this.#host.timeMs()
    const raised = requests.filter(hasSources).flatMap(({ key, sources }) => {
      const row = raiseUse(limiter, key, sources, nowMs)
      return row === undefined ? [] : [{ hashHi: key.hash.hi, ...row }]
    })
    if (raised.length === 0) return
    replica.pushCounts(raised, (rows) => limiter.countsOfRows(rows, nowMs))
    this.#host.flushSoon()
  }

  /** The next replica replaces an owner that is silent. */
  #ownerOf({ counter, hash }: KeyInCounter): NodeId | 'self' | undefined {
    const { membership, regions, replicaSets } = this.#host.core.replica
    const { placement } = counter.isPerRegion ? regions : membership
    const answers = (id: NodeId) =>
      membership.isLinked(id) && !membership.hasMissedHeartbeat(id, this.#host.timeMs())
    const isPartial = membership.mode.isPartial && !counter.isPerRegion
    const owner = placement
      .preferenceList(hash.hi, isPartial ? replicaSets.replicationFactor : placement.members.length)
      .find((id) => id === membership.self.id || answers(id))
    return owner === membership.self.id ? 'self' : owner
  }

  async #send(batch: readonly KeyRequest[], owner: NodeId): Promise<boolean> {
    this.#batches.delete(owner)
    const requests = batch.map(({ key, sources }) => {
      // The owner may still have another rules file, so a key to raise names its limits.
      const withLimits = sources.length > 0 && { counter: key.counter.nameWithLimits() }
      return { key: { ...nameOf(key), ...withLimits }, sources: sources.map(nameOf) }
    })
    const countsOfSources = this.#encode(batch.flatMap(({ sources }) => sources))
    const [report] =
      (await this.#queries?.ask(COUNTS, { requests, countsOfSources }, owner))?.reports ?? []
    if (!report?.value) return false
    this.#merge(report.value)
    return true
  }

  #find(keys: readonly NamedKey[]): KeyInCounter[] {
    return keys.flatMap(({ counter: name, hi, lo }) => {
      const { limiter } = this.#host.core
      const counter = limiter.rule(name)
      return counter === undefined ? [] : [keyIn(counter, { hi, lo }, this.#host.timeMs())]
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

function hasSources({ sources }: KeyRequest<unknown>): boolean {
  return sources.length > 0
}
