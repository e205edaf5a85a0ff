import { IDLE_TICK_MS } from '../../../../cluster/timing.ts'
import type { QuotaStreamView } from '../../../insight/allotments/cluster-quotas.ts'
import type { QuotaService, QuotaSession, QuotaStream } from '../quota-protocol.ts'
import { type QuotaDependencies, StreamQuotas } from './stream-quotas.ts'

/** Answers Envoy's quota protocol by the rules of a node. */
export class Quotas implements QuotaService {
  readonly #dependencies: QuotaDependencies
  readonly #streams = new Set<StreamQuotas>()
  readonly #shownStreams: Set<QuotaStreamView>
  #tickedMs = Number.NEGATIVE_INFINITY

  /** `shownStreams`: what operators see. Each stream is in it while it is open. */
  constructor(dependencies: QuotaDependencies, shownStreams: Set<QuotaStreamView>) {
    this.#dependencies = dependencies
    this.#shownStreams = shownStreams
  }

  open(stream: QuotaStream): QuotaSession {
    const quotas = new StreamQuotas(stream, this.#dependencies, (closed) => {
      this.#streams.delete(closed)
      this.#shownStreams.delete(closed)
    })
    this.#streams.add(quotas)
    this.#shownStreams.add(quotas)
    return quotas
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    if (Math.abs(nowMs - this.#tickedMs) < IDLE_TICK_MS) return
    this.#tickedMs = nowMs
    for (const stream of this.#streams) stream.tick()
  }
}
