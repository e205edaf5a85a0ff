import { ROUND_MS } from '../../../src/control/adaptive/controller/rule-controller.ts'
import { OBSERVER_INTERVAL_MS } from '../../engine/observer.ts'
import { RETURN_MS } from '../../engine/workload/adaptive-service.ts'
import type { Oracle } from '../oracle.ts'

/** A leader sends a new percent at once. An order ends by the clock of each node, at its next round. */
const DIFFERENT_MS_MAX = 2 * ROUND_MS

/**
 * Invariant 40: the percent of an adaptive limit stays between `down_to` and 100. In a steady cluster
 * all nodes have the same one at least every two rounds. Without reports it returns to 100.
 */
export const adaptivePercent: Oracle = {
  invariant: 40,
  name: 'percents agree and return',
  watch({ world, experiment: { services = [] }, timeline, judges, report }) {
    if (services.length === 0) return {}
    const agreedMs = new Map<string, number>()
    const returnedMs = timeline.recoveryStartMs + RETURN_MS - OBSERVER_INTERVAL_MS
    return {
      onPercentChange(node, rule, percent) {
        const service = services.find((one) => one.rule === rule)
        if (service === undefined || (percent >= service.downToPercent && percent <= 100)) return
        report(`${node} applies ${percent} % of ${rule}, with down_to ${service.downToPercent} %`)
      },
      onInterval() {
        const { nowMs } = world
        // A node whose clock is an hour ahead is no member, and learns no percent.
        const hasRefusedNode = world.liveNodes.some(
          (id) => world.host(id).node.replica.refusals.isRefused,
        )
        for (const { rule } of services) {
          const percents = timeline.percentsOf(rule)
          if (!judges(timeline.isSteady && !hasRefusedNode) || new Set(percents).size <= 1)
            agreedMs.set(rule, nowMs)
          if (nowMs - (agreedMs.get(rule) ?? nowMs) > DIFFERENT_MS_MAX) {
            report(`nodes apply ${percents.join(', ')} % of ${rule} for two rounds`, rule)
          }
          if (nowMs >= returnedMs && percents.some((percent) => percent < 100)) {
            report(`${rule} is at ${percents.join(', ')} % long after the last report`, rule)
          }
        }
      },
    }
  },
}
