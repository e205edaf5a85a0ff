import type { ForwardedCheck } from '../../../cluster/message.ts'
import { HOPS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { ruleOfLimitsName } from '../../../src/core/limiter/tables/limits-name.ts'
import { InFlightChecks } from '../model/in-flight-checks.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Invariant 12: a check is forwarded at most twice, and no node forwards it back to the peer that
 * forwarded it.
 *
 * The oracle reads forward frames. It cannot distinguish a second hop from the node's own second
 * attempt for the same key. Therefore it reports a loop only if no client of the node waits for a
 * check of that key, and the peer is the only one that forwarded the key to the node.
 */
export const hopLimit: Oracle = {
  invariant: 12,
  name: 'hop limit and no circles',
  watch({ world, experiment, judges, report }) {
    const inFlight = new InFlightChecks()
    const clientChecks = new Map<number, { readonly node: NodeId; readonly key: string }>()
    const isLoop = (from: NodeId, to: NodeId, check: ForwardedCheck) => {
      const senders = world.nodeIds.filter((sender) => {
        if (sender === from) return false
        for (const other of inFlight.between(sender, from).values()) {
          if (isSameKey(other, check)) return true
        }
        return false
      })
      if (senders.length !== 1 || senders[0] !== to) return false
      for (const { node, key } of clientChecks.values()) {
        if (node !== from) continue
        const { hi, lo } = world.keyHash(ruleOfLimitsName(check.rule), key)
        if (hi === check.hashHi && lo === check.hashLo) return false
      }
      return true
    }
    return {
      onRequest: ({ id, node, request }) => clientChecks.set(id, { node, key: request.key }),
      onAnswer: ({ id }) => clientChecks.delete(id),
      onNodeStart: (node) => inFlight.removeSender(node),
      onEvent(node, event) {
        if (event.type === 'link' && !event.up) inFlight.removeLink(node, event.peer)
      },
      onSend(from, outbound) {
        if (outbound.type !== 'send') return
        const { to, message } = outbound
        if (message.type === 'reply') {
          const checks = inFlight.between(to, from)
          for (const { id } of message.decisions) checks.delete(id)
        }
        if (message.type !== 'forward') return
        for (const check of message.checks) {
          const { action, hops, rule } = check
          const description = `${from} forwards a check of ${rule} to ${to}`
          judges(true)
          if (to === from) report(`${description}, itself`)
          if (check.isForHolder && experiment.regions === undefined)
            report(`${description} as a holder`)
          if (hops < 1 || hops > HOPS_MAX) report(`${description} as hop ${hops}`)
          // Only the node that forwarded a check undoes it, without another hop.
          if (action !== 'undo' && hops > 1 && isLoop(from, to, check))
            report(`${description}, which had forwarded it`)
        }
        inFlight.addForwarded(from, outbound)
      },
    }
  },
}

function isSameKey(a: ForwardedCheck, b: ForwardedCheck): boolean {
  return a.hashLo === b.hashLo && a.hashHi === b.hashHi && a.rule === b.rule
}
