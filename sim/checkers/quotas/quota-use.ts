import { ALLOTMENT_MS } from '../../../cluster/regions/resource-limits.ts'
import type { Oracle, OracleContext } from '../oracle.ts'
import { type QuotaKey, watchWholeKeys } from './quota-key.ts'

/** Shares follow a new demand within 15 s, and the first ones are issued after `ALLOTMENT_MS`. */
const SETTLED_MS = 15_000 + ALLOTMENT_MS
const MEASURED_MS = 10_000
const USE_MIN = 0.85
const DEMAND_PER_RATE_MIN = 1.5
/** The demand for a smaller rate is measured for longer. Tokens per millisecond. */
const RATE_MIN = 0.05
/** Smaller bursts leave tokens unused by chance. */
const BURST_MIN = 20

/** Invariant 46: in a healthy cluster, Envoys and other checks use a rate that the Envoys ask for. */
export const quotaUse: Oracle = {
  invariant: 46,
  name: 'Envoys use the limit',
  watch: (context) => watchWholeKeys(context, watchUse),
}

function watchUse(key: QuotaKey, { world, judges, report }: OracleContext): void {
  let demands = ''
  let measured = { fromMs: world.nowMs + SETTLED_MS, tokens: 0 }
  const measureAfter = (waitMs: number) => {
    measured = { fromMs: world.nowMs + waitMs, tokens: 0 }
  }
  const count = (tokens: number) => {
    if (world.nowMs >= measured.fromMs) measured.tokens += tokens
  }
  world.envoys.addObserver({ onAdmitted: (envoy) => key.has(envoy) && count(1) })
  world.addObserver({
    onAdmission: ({ key: hashHex, cost }) => key.hashes.has(hashHex) && count(cost),
    onRequest({ request, action = 'check', keyHash }) {
      const isAdjusted = action !== 'check' && (key.has(request) || keyHash !== undefined)
      // The largest penalties are paid within a minute.
      if (isAdjusted) measureAfter(action === 'penalise' ? 60_000 : SETTLED_MS)
    },
    onInterval() {
      const { envoys } = key
      const present = envoys
        .map(({ perSecond, connectedMs }) => `${perSecond} ${connectedMs}`)
        .join()
      if (present !== demands) measureAfter(Math.max(SETTLED_MS, measured.fromMs - world.nowMs))
      demands = present
      const forMs = world.nowMs - measured.fromMs
      if (forMs < MEASURED_MS) return
      const { tokens } = measured
      measureAfter(0)
      const terms = key.steady(SETTLED_MS + forMs)
      if (!key.isHealthy || terms?.fraction !== 1) {
        judges(false)
        return
      }
      const demand = envoys.reduce((sum, { perSecond }) => sum + perSecond / 1_000, 0)
      const isLarge = terms.rate >= RATE_MIN && terms.burst >= BURST_MIN
      const used = tokens / (terms.rate * forMs)
      if (judges(isLarge && demand >= DEMAND_PER_RATE_MIN * terms.rate) && used < USE_MIN)
        report(`${key.name} has used ${used.toFixed(3)} of its rate`, key.name)
    },
  })
}
