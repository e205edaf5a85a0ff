import { IDLE_TICK_MS } from '../../../../cluster/timing.ts'
import type { QuotaStreamView } from '../../../insight/allotments/cluster-quotas.ts'
import type { QuotaService, QuotaSession, QuotaStream } from '../quota-protocol.ts'
import { type QuotaDependencies, StreamQuotas } from './stream-quotas.ts'

/** Answers Envoy's quota protocol by the rules of a node. */
export class Quotas implements QuotaService {
  #dependencies: QuotaDependencies
  readonly #streams = new Map<QuotaStream, StreamQuotas>()
  readonly #shownStreams: Set<QuotaStreamView>
  #tickedMs = Number.NEGATIVE_INFINITY

  /** `shownStreams`: what operators see. Each stream is in it while it is open. */
  constructor(dependencies: QuotaDependencies, shownStreams: Set<QuotaStreamView>) {
    this.#dependencies = dependencies
    this.#shownStreams = shownStreams
  }

  open(stream: QuotaStream): QuotaSession {
    this.#begin(stream)
    return {
      onReport: (report) => this.#streams.get(stream)?.onReport(report),
      onClose: () => this.#streams.get(stream)?.onClose(),
    }
  }

  /** The streams stay open when the node starts again. The next report of each Envoy opens its buckets anew. */
  continueWith(core: QuotaDependencies['core']): void {
    this.#dependencies = { ...this.#dependencies, core }
    for (const stream of this.#streams.keys()) this.#begin(stream)
  }

  #begin(stream: QuotaStream): void {
    const quotas = new StreamQuotas(stream, this.#dependencies, (closed) => {
      this.#streams.delete(stream)
      this.#shownStreams.delete(closed)
    })
    this.#streams.set(stream, quotas)
    this.#shownStreams.add(quotas)
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    if (Math.abs(nowMs - this.#tickedMs) < IDLE_TICK_MS) return
    this.#tickedMs = nowMs
    for (const stream of this.#streams.values()) stream.tick()
  }
}
