import type { NodeId } from '../../../crdt/node-id.ts'
import { turnMsMax } from '../model/documented-bounds.ts'
import { InFlightChecks } from '../model/in-flight-checks.ts'
import { ROUNDING } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import { SteadyPeriod } from '../model/steady-period.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/**
 * Invariant 21: `remaining` never exceeds the tokens that are available. In a healthy cluster (see
 * `steady-period.ts`) these are computed from the ideal meter of all admissions at the time of the
 * decision: when a node answers its own client, or when it is about to send a reply.
 *
 * The meter does not yet contain the admissions of that reply, and other admissions of the same
 * instant may follow the decision. Therefore replies have a tolerance of these admissions, and of
 * refunds in the same reply or instant. In an unhealthy cluster `remaining` must not exceed the
 * burst. This is not checked while nodes have different rules or remember a decision from that time: the
 * burst is that of the node that was asked, and `remaining` that of the decider. Nor is it checked for the
 * answer that gives a key other limits. An automatic lease repeats what the owner had left when it issued it.
 *
 * With `overshoot`, the owner lacks up to that many tokens. A node that answers at once also lacks what the key
 * has used since the owner's last heartbeat, and up to a quarter of the burst.
 */
export const remainingTokens: Oracle = {
  invariant: 21,
  name: 'remaining is available',
  watch(context) {
    const { world, timeline, model, judges, report } = context
    const steady = new SteadyPeriod(context)
    const inFlight = new InFlightChecks()
    const admissions = new InstantAdmissions()
    let canBeExact = true
    const checkRemaining = (
      node: NodeId,
      key: ReferenceKey,
      limitIndex: number,
      remaining: number,
      tolerance = 0,
    ) => {
      if (world.individualLimits.ofRule(node, key.rule) !== key.ruleLimits) return
      const room = roomOf(context, key, limitIndex) + tolerance + key.overshoot
      if (remaining <= room || !steady.isExact(key, 0) || !steady.isApplicable) return
      steady.reportIfUndisturbed(() => {
        const available = room + key.refundedSince(world.nowMs)
        if (remaining <= available) return
        report(
          `${node} returned remaining ${remaining} for ${key.name}, but ${available.toFixed(3)} were left`,
        )
      })
    }
    return {
      onAdmission(entry) {
        const key = model.keyOf(entry)
        judges(steady.isExact(key, entry.cost) && canBeExact)
        admissions.add(entry.node, key, entry.cost, world.nowMs)
      },
      onInterval() {
        canBeExact &&= steady.isApplicable
      },
      onClaim: (entry) => steady.onClaim(model.keyOf(entry)),
      onAdjustment(entry) {
        if (entry.action === 'penalise') steady.onPenalty(model.keyOf(entry), entry.cost)
      },
      onAnswer({ answer, request, requestedMs, node, decider }) {
        if (answer.type !== 'answer') return
        const { remaining, limit, decidedBy, limitIndex } = answer
        const mayHaveOtherBurst = () =>
          timeline.differedUntilMs(request.rule) >= requestedMs - context.gossipIntervalMs
        if (remaining > limit && !timeline.rulesDiffer && !mayHaveOtherBurst())
          report(`${node} returned remaining ${remaining} for a burst of ${limit}`)
        const isFromEarlier = decidedBy === 'lease' && hasAutomaticLeases(context, request.rule)
        if (decider !== node || decidedBy === 'cache' || isFromEarlier) return
        const key = model.findByText(request.rule, request.key)
        if (key === undefined || remaining === 0 || request.limits !== key.limits) return
        const heardMs = world.nowMs - turnMsMax(world.nodeIds.length, context.gossipIntervalMs)
        const unheard = decidedBy === 'at_once' ? key.usedSince(heardMs) + limit / 4 : 0
        checkRemaining(node, key, limitIndex, remaining, unheard)
      },
      onEvent(node, event) {
        if (event.type === 'link' && !event.up) inFlight.removeLink(node, event.peer)
      },
      onSend(from, outbound) {
        if (outbound.type !== 'send') return
        const { to, message } = outbound
        inFlight.addForwarded(from, outbound)
        if (message.type !== 'reply') return
        const checks = inFlight.between(to, from)
        for (const { id, remaining, limit } of message.decisions) {
          const check = checks.get(id)
          checks.delete(id)
          const key = check === undefined ? undefined : model.findByHash(check)
          if (check === undefined || key === undefined || remaining === 0) continue
          const limits = world.individualLimits.named(check.rule)
          if (limits !== key.limits) continue
          const tolerance = admissions.of(from, key, world.nowMs)
          checkRemaining(from, key, limit, remaining, tolerance)
        }
      },
    }
  },
}

/** Tokens of each key that each node has admitted in the current instant. */
class InstantAdmissions {
  #nowMs = Number.NEGATIVE_INFINITY
  readonly #tokens = new Map<ReferenceKey, Map<string, number>>()

  add(node: string, key: ReferenceKey, cost: number, nowMs: number): void {
    if (nowMs !== this.#nowMs) this.#tokens.clear()
    this.#nowMs = nowMs
    const tokens = this.#tokens.get(key) ?? new Map<string, number>()
    tokens.set(node, (tokens.get(node) ?? 0) + cost)
    this.#tokens.set(key, tokens)
  }

  of(node: string, key: ReferenceKey, nowMs: number): number {
    return nowMs === this.#nowMs ? (this.#tokens.get(key)?.get(node) ?? 0) : 0
  }
}

/** Tokens that are left of the burst. */
function roomOf({ world }: OracleContext, key: ReferenceKey, limitIndex: number): number {
  const level = key.meters[limitIndex]?.levelAt(Math.floor(world.nowMs)) ?? 0
  return (key.policies[limitIndex]?.burst ?? 0) - level + ROUNDING
}

function hasAutomaticLeases({ experiment }: OracleContext, rule: string): boolean {
  return experiment.rules.some(({ name, leases }) => name === rule && leases === undefined)
}
