import type { NodeId } from '../../../crdt/node-id.ts'
import { alignColumns } from '../../../src/base/terminal/table.ts'
import { inspectKey, type LimitKeyState } from '../../../src/core/limiter/inspect-key.ts'
import { getOrCreate } from '../../engine/maps.ts'
import type { Simulation } from '../../engine/simulation.ts'
import { formatTokens } from './format-number.ts'

/** A key that clients request. */
export interface WorkloadKey {
  readonly rule: string
  readonly key: string
}

/** Maximum keys to print. The others are only counted. */
const KEYS_SHOWN_MAX = 20

/**
 * Formats the state of every node for people: members, ring view, and the levels and counts of
 * keys.
 */
export function clusterStateLines(world: Simulation, keys: readonly WorkloadKey[]): string[] {
  const shown = keys.slice(0, KEYS_SHOWN_MAX)
  const hidden = keys.length - shown.length
  return [
    ...world.nodeIds.flatMap((id) => nodeLines(world, id)),
    ...shown.flatMap((key) => keyLines(world, key)),
    ...(hidden > 0 ? [`… and ${hidden} more keys`] : []),
  ]
}

function nodeLines(world: Simulation, id: NodeId): string[] {
  const host = world.host(id)
  if (!host.isAlive) return [`${id}: down`, '']
  const { membership } = host.node.replica
  const { self, placement } = membership
  const aheadMs = Math.round(host.nowMs - world.nowMs)
  const rows = membership.records.map((record) => [
    `  ${record.id}`,
    record.state,
    `incarnation ${record.incarnation}`,
    `refutation ${record.refutation}`,
    record.id === id ? 'self' : membership.isLinked(record.id) ? 'linked' : 'no link',
  ])
  return [
    `${id}: ${self.state}, start ${world.startCount(id)}, clock ${aheadMs >= 0 ? '+' : ''}${aheadMs} ms${host.isPaused ? ', paused' : ''}`,
    `  ring ${placement.view.toString(16).padStart(8, '0')}: ${placement.members.join(' ')}`,
    ...alignColumns(rows.sort(([a = ''], [b = '']) => (a < b ? -1 : 1))),
    '',
  ]
}

function keyLines(world: Simulation, { rule, key }: WorkloadKey): string[] {
  const hash = world.keyHash(rule, key)
  const rows = world.liveNodes.flatMap((id) => {
    const { node, nowMs } = world.host(id)
    const state = node.limiter.rule(rule)
    if (state === undefined) return [[`  ${id}`, 'rule not found']]
    const { placement } = node.replica.membership
    const owner = placement.owner(hash.hi) ?? 'none'
    return inspectKey(state, node.limiter.actors, hash, nowMs).map((view, limit) => [
      `  ${id}`,
      `limit ${limit + 1}`,
      `level ${formatTokens(view.level)} of ${state.rule.limits[limit]?.burst}`,
      `owner ${owner}`,
      view.acting ? 'acting' : '',
      formatCounts(view),
    ])
  })
  return [`${rule}/${key} (${world.keyHashHex(rule, key)})`, ...alignColumns(rows), '']
}

/** The admissions of each actor in live slices: `n1#…4711: 12 + 3`. */
function formatCounts({ counts }: LimitKeyState): string {
  const actors = new Map<string, number[]>()
  for (const { actor, tokens } of counts) {
    const name = `${actor.node}#…${String(actor.incarnation).slice(-4)}`
    getOrCreate(actors, name, () => []).push(tokens)
  }
  return [...actors].map(([name, slices]) => `${name}: ${slices.join(' + ')}`).join(', ')
}
