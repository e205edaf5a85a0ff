import type { AdmissionReport } from '../../../cluster/overshoot/overshoot-message.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Simulation } from '../../../sim/engine/simulation.ts'

/** After this time, a pod has noticed a split, and must send no report across it. */
const NOTICED_MS = 2_000

interface SentReport {
  readonly from: NodeId
  readonly to: NodeId
  readonly sentMs: number
  readonly report: AdmissionReport
}

/**
 * The reports that pods have sent and owners have not received. The sender cannot know that, so it repeats
 * such a report only to the same process. If either of them ends in a split, the report is lost.
 */
export class CutReports {
  readonly #world: Simulation
  /** By sender and id. */
  readonly #unreceived = new Map<string, SentReport>()
  /** A report whose acknowledgement is lost is sent again, although it has arrived. */
  readonly #received = new Set<string>()

  constructor(world: Simulation) {
    this.#world = world
    world.addObserver({
      onSend: (from, outbound) => {
        if (outbound.type !== 'send' || outbound.message.type !== 'overshoot-sync') return
        for (const report of outbound.message.reports) {
          const id = `${from} ${report.id}`
          if (!this.#unreceived.has(id) && !this.#received.has(id))
            this.#unreceived.set(id, { from, to: outbound.to, sentMs: world.nowMs, report })
        }
      },
      onReceive: (_, from, message) => {
        if (message.type !== 'overshoot-sync') return
        for (const { id } of message.reports) {
          this.#unreceived.delete(`${from} ${id}`)
          this.#received.add(`${from} ${id}`)
        }
      },
    })
  }

  /** Call it before the split heals. It began at `splitMs`. */
  takeLost(cutOff: ReadonlySet<NodeId>, splitMs: number): readonly AdmissionReport[] {
    const hasEnded = (id: NodeId) => !this.#world.host(id).isAlive
    const lost = [...this.#unreceived.values()].filter(({ from, to, sentMs }) => {
      const isCut = cutOff.has(from) !== cutOff.has(to) && Math.abs(sentMs - splitMs) < NOTICED_MS
      return isCut && (hasEnded(from) || hasEnded(to))
    })
    this.#unreceived.clear()
    return lost.map(({ report }) => report)
  }
}
