import { WHOLE_SHARE } from '../../../../cluster/regions/allotment-messages.ts'
import { IDLE_TICK_MS } from '../../../../cluster/resource-limits.ts'
import type { Quota } from '../../../insight/allotments/cluster-quotas.ts'
import type { QuotaMetrics } from '../../../telemetry/metrics/quota-metrics.ts'
import type { QuotaService, QuotaSession, QuotaStream } from '../quota-protocol.ts'
import type { EnvoySettings } from '../settings.ts'
import { type QuotaDependencies, StreamQuotas } from './stream-quotas.ts'

export function openQuotas(
  core: QuotaDependencies['core'],
  node: QuotaDependencies['node'],
  metrics: QuotaMetrics,
  { SHADOW_MODE: isShadow }: EnvoySettings,
): Quotas {
  const quotas = new Quotas({ core, node, metrics, isShadow })
  metrics.source = () => quotas.list()
  return quotas
}

/** Answers Envoy's quota protocol by the rules of a node. */
export class Quotas implements QuotaService {
  readonly #dependencies: QuotaDependencies
  readonly #gateways = new Set<StreamQuotas>()
  #tickedMs = Number.NEGATIVE_INFINITY

  constructor(dependencies: QuotaDependencies) {
    this.#dependencies = dependencies
  }

  open(stream: QuotaStream): QuotaSession {
    const gateway: StreamQuotas = new StreamQuotas(stream, this.#dependencies, () => {
      this.#gateways.delete(gateway)
    })
    this.#gateways.add(gateway)
    return gateway
  }

  /** Call it at every tick. */
  tick(nowMs: number): void {
    if (Math.abs(nowMs - this.#tickedMs) < IDLE_TICK_MS) return
    this.#tickedMs = nowMs
    for (const gateway of this.#gateways) gateway.tick()
  }

  get streamCount(): number {
    return this.#gateways.size
  }

  /** The kinds of buckets to which no limit applies, each once for each bucket. */
  unlimited(): string[] {
    return [...this.#gateways].flatMap((gateway) => gateway.unlimited())
  }

  /** Those of the gateways that have a stream to this node. */
  list(): Quota[] {
    return [...this.#gateways].flatMap(({ address: gateway, limited }) => {
      return [...limited.values()].flatMap(({ keys, bucket, allowed, denied }) => {
        const { rate, assignment, allotments } = bucket
        const used = { gateway, rate, burst: assignment?.limit.burst ?? 0, allowed, denied }
        return keys.flatMap(({ name: rule, key }, at) => {
          // The limits of a region are a second allotment of the same rule.
          if (keys[at - 1]?.name === rule) return []
          return { rule, key, share: (allotments[at]?.grant?.share ?? 0) / WHOLE_SHARE, ...used }
        })
      })
    })
  }
}
