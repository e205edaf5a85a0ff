import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rollout } from '../../../src/control/rollouts/trial/rollout.ts'
import { type Experiment, READY_MS } from '../../engine/experiment.ts'
import type { RolloutStart } from '../../engine/host/rollout-runner.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { type ClientRequest, OBSERVER_INTERVAL_MS } from '../../engine/observer.ts'
import { keyWithoutRegion } from '../../engine/regions.ts'
import { type Simulation, START_MS } from '../../engine/simulation.ts'
import { afterRecovery } from '../model/check-times.ts'
import type { Oracle } from '../oracle.ts'

/** Invariant 30: while a rollout runs, all nodes give the new limits to the same keys. */
export const canarySelection: Oracle = {
  invariant: 30,
  name: 'rollouts select the same keys',
  watch({ world, experiment, judges, report }) {
    if (experiment.rollouts === undefined) return {}
    /** By rollout and key: the first node that was asked, and whether the key had the new limits. */
    const selections = new Map<string, { readonly node: NodeId; readonly isSelected: boolean }>()
    return {
      onRequest(check) {
        const { node, request } = check
        const rollout = rolloutAt(world, node, request.rule)
        if (rollout?.state !== 'running' || !judges(isInTrial(world, check))) return
        const isSelected = hasLimits(check, rollout)
        const name = `${rollout.seed} ${request.key}`
        const first = getOrCreate(selections, name, () => ({ node, isSelected }))
        if (first.isSelected === isSelected) return
        const [selecting, other] = isSelected ? [node, first.node] : [first.node, node]
        report(`${request.key} has the new limits on ${selecting}, and not on ${other}`)
      },
    }
  },
}

/** How many standard deviations the number of selected keys may be above its mean. */
const DEVIATIONS_MAX = 5

/**
 * Invariant 31: harmful limits are reverted, and only the share of the keys has had them. Harmless
 * ones apply to all keys at the end. Experiments say which limits are harmful.
 */
export const rolloutResult: Oracle = {
  invariant: 31,
  name: 'rollouts end as they should',
  watch(context) {
    const { world, experiment, judges, report } = context
    if (experiment.rollouts === undefined) return {}
    /** By rollout: its keys, and whether they have had the new limits. */
    const keysOf = new Map<Rollout['seed'], Map<string, boolean>>()
    const shares = new Map<Rollout['seed'], number>()
    return {
      onRequest(check) {
        const { node, request } = check
        const rollout = rolloutAt(world, node, request.rule)
        if (rollout === undefined || rollout.state === 'promoted' || !isInTrial(world, check))
          return
        const keys = getOrCreate(keysOf, rollout.seed, () => new Map())
        shares.set(rollout.seed, rollout.share)
        // A key is selected in all regions or in none.
        const key = keyWithoutRegion(request.key)
        keys.set(key, keys.get(key) === true || hasLimits(check, rollout))
      },
      ...afterRecovery(context, () => {
        for (const [seed, keys] of keysOf) {
          const share = shares.get(seed) ?? 0
          const affected = [...keys.values()].filter((isAffected) => isAffected).length
          const mean = share * keys.size
          if (affected > mean + DEVIATIONS_MAX * Math.sqrt(mean * (1 - share)))
            report(`${affected} of ${keys.size} keys had the new limits during the rollout`)
        }
        for (const { rule, expects } of lastRollouts(experiment)) {
          for (const node of world.liveNodes) {
            const state = rolloutAt(world, node, rule)?.state ?? 'running'
            if (judges(expects !== undefined && state !== 'running') && state !== expects)
              report(`the rollout was ${state} on ${node}, and should have been ${expects}`)
          }
        }
      }),
    }
  },
}

/** The next node takes over after 5 s. Then the others vote. */
const END_DELAY_MS = 7_000

/**
 * Invariant 32: a rollout ends soon after its observation where more than half of the nodes are
 * connected, also if the node fails that would end it.
 */
export const rolloutProgress: Oracle = {
  invariant: 32,
  name: 'rollouts end',
  watch({ world, experiment, timeline, judges, report }) {
    const starts = experiment.rollouts?.filter(({ expects }) => expects !== undefined) ?? []
    if (starts.length === 0) return {}
    return {
      onInterval() {
        for (const { atMs, observeMs, rule } of starts) {
          const dueMs = START_MS + READY_MS + atMs + observeMs + END_DELAY_MS
          if (world.nowMs < dueMs || world.nowMs >= dueMs + OBSERVER_INTERVAL_MS) continue
          const majority = timeline.sides().find((side) => 2 * side.length > world.nodeIds.length)
          judges(majority !== undefined)
          for (const node of majority ?? []) {
            const state = rolloutAt(world, node, rule)?.state ?? 'running'
            if (state === 'running') report(`the rollout still runs on ${node}`)
          }
        }
      },
    }
  },
}

/**
 * Invariant 33: a rollout never ends in different ways on two nodes, not even for a while. Its limits
 * apply to all keys exactly if it was promoted.
 */
export const singleOutcome: Oracle = {
  invariant: 33,
  name: 'rollouts end in one way',
  watch(context) {
    const { world, experiment, judges, report } = context
    if (experiment.rollouts === undefined) return {}
    const outcomes = new Map<string, Rollout['state']>()
    const rules = new Set(experiment.rollouts.map(({ rule }) => rule))
    const checkNode = (node: NodeId, rule: string) => {
      const rollout = rolloutAt(world, node, rule)
      if (rollout === undefined || rollout.state === 'running') return
      const { seed, state } = rollout
      const first = getOrCreate(outcomes, seed, () => state)
      judges(true)
      if (state !== first) report(`the rollout was ${first}, and then ${state} on ${node}`, seed)
    }
    const { onInterval } = afterRecovery(context, () => {
      for (const { rule } of lastRollouts(experiment)) {
        for (const node of world.liveNodes) {
          const { state, change } = rolloutAt(world, node, rule) ?? {}
          const limits = world.host(node).rollouts?.limitsForAll(rule)
          const hasNewLimits = limits !== undefined && areEqual(limits, change?.limits)
          if (state === 'promoted' && !hasNewLimits)
            report(`the promoted limits are not in force on ${node}`)
          if (state !== 'promoted' && hasNewLimits)
            report(`limits that were not promoted are on ${node}`)
        }
      }
    })
    return {
      onInterval() {
        for (const rule of rules) for (const node of world.liveNodes) checkNode(node, rule)
        onInterval()
      },
    }
  },
}

/** The last rollout of each rule. */
function lastRollouts({ rollouts = [] }: Experiment): Iterable<RolloutStart> {
  return new Map(rollouts.map((start) => [start.rule, start])).values()
}

/** A rollout does not change keys with limits of their own. */
function isInTrial(world: Simulation, check: ClientRequest): boolean {
  return isCheck(check) && !world.individualLimits.hasOwn(check.request)
}

function isCheck({ action = 'check' }: ClientRequest): boolean {
  return action === 'check'
}

function hasLimits({ request: { limits } }: ClientRequest, { change }: Rollout): boolean {
  return areEqual(limits, change.limits)
}

function areEqual(limits: unknown, others: unknown): boolean {
  return JSON.stringify(limits) === JSON.stringify(others)
}

function rolloutAt(world: Simulation, node: NodeId, rule: string): Rollout | undefined {
  return world.host(node).rollouts?.rolloutOf(rule)
}
