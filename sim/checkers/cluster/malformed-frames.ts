import type { NodeId } from '../../../crdt/node-id.ts'
import type { Simulation } from '../../engine/simulation.ts'
import type { Oracle } from '../oracle.ts'

/** Only one in this many malformed frames is checked, because a digest costs more than a frame. */
const FRAMES_PER_CHECK = 16

/** By then peers know which rules a node has. */
const RULES_KNOWN_MS = 1_000

/**
 * Invariant 23: malformed or forged input changes no state. Only byzantine nodes send frames that
 * cannot be decoded (or cannot decode those of others, if they speak another version) or counts
 * that no honest author writes. A node that drops a frame has the same state before and after,
 * unless it reports another event in the same instant.
 *
 * Counts are checked by the receiver's own rule, so honest counts may look forged if rules differ.
 * They may also look forged after refunds: a node may admit more because another one gave tokens
 * back, and the receiver may not know of that yet. Therefore violations are ignored once another
 * process than that of the author has handled refunds. The author sends its own refunds first, but
 * only those in the same table. So violations are also ignored after a refund under a rule whose keys
 * get other limits. While a change of a rule spreads, gossip may overtake the message that announces it.
 *
 * Forwards, replies and repairs carry the counts of all authors of a key. An honest sender may hold a forged count of a
 * slice that began before the sender started (see `plausibleCounts`). So each one with counts of a
 * byzantine node excuses one refusal by its receiver.
 */
export const malformedFrames: Oracle = {
  invariant: 23,
  name: 'malformed frames change nothing',
  watch({ world, experiment, timeline, judges, report }) {
    const { limitChanges = [], rollouts = [], ruleChanges = [] } = experiment
    const changed = [...limitChanges, ...rollouts].map(({ rule }) => rule)
    const changedRules = new Set([...changed, ...ruleChanges.map(({ rule }) => rule.name)])
    /**
     * State digests of nodes that have just dropped a frame, until something else happens to them.
     */
    const digests = new Map<NodeId, string>()
    const refunders = new Set<string>()
    /** A byzantine node also inflates the counts of other authors in its repairs. These nodes have got one. */
    const misled = new Set<NodeId>()
    const processOf = (node: NodeId) => `${node} ${world.startCount(node)}`
    /** By `from>to`: the refusals that forwards still excuse. */
    const excuses = new Map<string, number>()
    /** Returns the new number. */
    const addExcuses = (from: NodeId, to: NodeId, added: number) => {
      const count = (excuses.get(`${from}>${to}`) ?? 0) + added
      excuses.set(`${from}>${to}`, Math.max(0, count))
      return count
    }
    let hasRefundsElsewhere = false
    let dropped = 0
    const compare = (node: NodeId) => {
      const digest = digests.get(node)
      digests.delete(node)
      if (digest === undefined || !world.host(node).isAlive) return
      if (digest !== nodeStateText(world, node))
        report(`a malformed frame changed the state of ${node}`)
    }
    return {
      onMalformedFrame(node, from) {
        if (!timeline.wasByzantine(node) && !timeline.wasByzantine(from)) {
          report(`${node} could not decode a frame of ${from}, which is not byzantine`)
        }
        dropped += 1
        // A slow node reports its decisions later than it makes them.
        const isComparable = !timeline.wasSlow(node) && !digests.has(node)
        if (!judges(isComparable && dropped % FRAMES_PER_CHECK === 0)) return
        digests.set(node, nodeStateText(world, node))
        // The turn that the frame started is scheduled after this event, and its results after
        // that.
        world.scheduleAt(world.nowMs, () => world.scheduleAt(world.nowMs, () => compare(node)))
      },
      onEvent(node, event) {
        digests.delete(node)
        if (event.type !== 'counts_merged' || event.result.violations === 0) return
        const sinceMs = Math.max(
          ...experiment.rules.map(({ name }) => timeline.differedUntilMs(name)),
        )
        if (world.nowMs - sinceMs < RULES_KNOWN_MS) return
        if (timeline.rulesDiffer || timeline.wasByzantine(event.from) || hasRefundsElsewhere) return
        const isExcused = addExcuses(event.from, node, -1) >= 0
        if (isExcused) return
        if ([...refunders].some((process) => process !== processOf(event.from))) return
        report(
          `${node} refused ${event.result.violations} counts of ${event.from}, which is not byzantine`,
        )
      },
      onAdjustment({ node, action, rule }) {
        if (action !== 'refund' && action !== 'reset') return
        refunders.add(processOf(node))
        hasRefundsElsewhere ||= changedRules.has(rule)
      },
      onAnswer: ({ node }) => digests.delete(node),
      onReceive(node, from, { type }) {
        if (type === 'repair' && timeline.wasByzantine(from)) misled.add(node)
      },
      onSend(from, outbound) {
        digests.delete(from)
        const { message } = outbound
        if (!timeline.hasInflatedCounts || !('counts' in message)) return
        const hasLies =
          misled.has(from) || message.counts.actors.some(({ node }) => timeline.wasByzantine(node))
        if (hasLies && outbound.type === 'send') addExcuses(from, outbound.to, 1)
      },
    }
  },
}

/** Equal texts for equal counts, members and numbers of pending forwards. */
function nodeStateText(world: Simulation, id: NodeId): string {
  const { node, nowMs } = world.host(id)
  const { limiter, replica } = node
  const records = replica.membership.records.map(
    ({ id: member, incarnation, refutation, state }) =>
      `${member} ${incarnation} ${refutation} ${state}`,
  )
  const buckets = limiter
    .digest(Number.MAX_SAFE_INTEGER, nowMs)
    .map((block) => block.buckets.join())
  return [replica.pending, replica.membership.placement.view, ...records, ...buckets].join('\n')
}
