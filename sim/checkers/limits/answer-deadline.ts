import { REGION_WAIT_MS } from '../../../cluster/regions/resource-limits.ts'
import {
  FORWARD_ATTEMPTS_MAX,
  FORWARD_TIMEOUT_MS_MAX,
  OWNERSHIP_TRANSFER_MS_MAX,
} from '../../../cluster/routing/resource-limits.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { ClientRequest } from '../../engine/observer.ts'
import { START_MS } from '../../engine/simulation.ts'
import type { Oracle } from '../oracle.ts'

const FORWARDING_MS_MAX = FORWARD_ATTEMPTS_MAX * FORWARD_TIMEOUT_MS_MAX
/**
 * Each wait ends at the first tick after its timeout. The clock has whole milliseconds, and a tick
 * may be one `TICK_MS` late.
 */
const LATE_TICKS_MS_MAX = FORWARD_ATTEMPTS_MAX * 2 * TICK_MS
/**
 * A node decides a check itself after this many forward attempts, or when it has waited for an
 * ownership transfer.
 */
const ANSWER_DEADLINE_MS =
  Math.max(FORWARDING_MS_MAX, OWNERSHIP_TRANSFER_MS_MAX) + LATE_TICKS_MS_MAX
/** A joining node waits for a link to a member, and then for the answers of members. */
const JOINING_DEADLINE_MS = FORWARDING_MS_MAX + OWNERSHIP_TRANSFER_MS_MAX + LATE_TICKS_MS_MAX
/** Each attempt waits longer for other regions, and so does one more for the holder. */
const REGIONS_WAIT_MS = (FORWARD_ATTEMPTS_MAX + 1) * REGION_WAIT_MS + FORWARD_TIMEOUT_MS_MAX

/**
 * Invariant 13: every check is answered within `ANSWER_DEADLINE_MS`, and before the timeout of its
 * client, whichever other nodes are dead or unreachable. Checks of a node that died, stopped or was
 * slow meanwhile do not count.
 */
export const answerDeadline: Oracle = {
  invariant: 13,
  name: 'answered in time',
  watch({ world, experiment, timeline, judges, report }) {
    const pending = new Map<number, ClientRequest>()
    const startCounts = new Map<number, number>()
    const askedWhileJoining = new Set<number>()
    const allowedMs = ({ id, request, action = 'check' }: ClientRequest) => {
      const nearMs = askedWhileJoining.has(id) ? JOINING_DEADLINE_MS : ANSWER_DEADLINE_MS
      const nodeMs = nearMs + (experiment.regions === undefined ? 0 : REGIONS_WAIT_MS)
      // Refunds and penalties have no timeout, because a second node would count them twice.
      return action === 'check' ? Math.min(nodeMs, request.timeoutMs ?? nodeMs) : nodeMs
    }
    const isExcused = ({ node, requestedMs }: ClientRequest) =>
      timeline.stalledUntilMs(node) >= requestedMs
    return {
      onRequest(check) {
        pending.set(check.id, check)
        const { self } = world.host(check.node).node.replica.membership
        if (self.state === 'joining') askedWhileJoining.add(check.id)
        if (world.startCount(check.node) > 1)
          startCounts.set(check.id, world.startCount(check.node))
      },
      onAnswer(clientAnswer) {
        pending.delete(clientAnswer.id)
        const durationMs = clientAnswer.answeredMs - clientAnswer.requestedMs
        if (!judges(!isExcused(clientAnswer)) || durationMs <= allowedMs(clientAnswer)) return
        report(
          `${clientAnswer.node} took ${durationMs.toFixed(1)} ms for a check of ${clientAnswer.request.key}`,
        )
      },
      onInterval() {
        for (const [id, check] of pending) {
          if (world.nowMs - check.requestedMs <= allowedMs(check)) continue
          pending.delete(id)
          const { node, request, requestedMs } = check
          const isSameProcess =
            world.host(node).isAlive && world.startCount(node) === (startCounts.get(id) ?? 1)
          startCounts.delete(id)
          if (!isSameProcess || isExcused(check)) continue
          const at = (requestedMs - START_MS).toFixed(1)
          report(`${node} has not answered a check of ${request.key} since ${at}`)
        }
      },
    }
  },
}
