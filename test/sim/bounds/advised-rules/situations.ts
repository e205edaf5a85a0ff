import { Placement } from '../../../../cluster/ring/placement.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { nodesOf } from '../../../../sim/engine/experiment.ts'
import { injectFault } from '../../../../sim/engine/faults/inject-fault.ts'
import type { Fleet } from '../../../../sim/studies/fleet/fleet.ts'

// The situations of the first tables in docs/reference/guarantees.md. Times count from the fault.

export const ZONES = 3
export const SPLIT_MS = 60_000
/** t: after this time, all pods know which ones are silent. */
export const NOTICED_MS = 2_000

export type SituationName = 'no fault' | 'a deployment' | 'a killed pod' | 'a lost zone' | 'a split'

export interface Situation {
  /** The pods that end or are cut off at time 0. */
  affected(pods: number): NodeId[]
  /** The pods that own keys just before time 0. Default: the first ones. */
  members?(pods: number): NodeId[]
  /** Whether the requests of this time can raise the bound: see `Bound`. */
  isInMoment(atMs: number): boolean
  /** Runs the fleet at least until the last fault has begun. */
  play(fleet: Fleet, affected: readonly NodeId[], runUntil: (atMs: number) => void): void
}

/** A deployment starts a quarter of the new pods in each step. They are ready within `READY_MS`. */
const STEP_MS = 15_000
const READY_MS = 4_000
/** An old pod stays a member and takes checks for this time after its successor is ready. */
const ENDING_MS = 20_000

/** A level passes a few pods that have left within this time. */
const LEVEL_PASSED_MS = 10
const ROUND_TRIP_MS = 4

const never = () => false
const isUnnoticed = (atMs: number) => atMs > -ROUND_TRIP_MS && atMs < NOTICED_MS
const firstOf = (pods: number, parts: number) => nodesOf({ nodes: Math.ceil(pods / parts) })

const fallSilent: Situation['play'] = ({ world, ready }, affected, runUntil) => {
  runUntil(0)
  for (const node of affected) {
    ready.splice(ready.indexOf(node), 1)
    injectFault(world, { type: 'power-off', node, atMs: 0 })
  }
}

const deploy: Situation['play'] = (fleet, { length: step }, runUntil) => {
  const { world, ready } = fleet
  const old = [...ready]
  for (let at = 0; at < old.length; at += step) {
    const replaced = old.slice(at, at + step)
    runUntil((at / step) * STEP_MS - ENDING_MS - READY_MS)
    world.scheduleAt(world.nowMs + READY_MS + ENDING_MS, () => {
      for (const node of replaced) {
        ready.splice(ready.indexOf(node), 1)
        world.leave(node, 0)
      }
    })
    fleet.add(replaced.length, ready.slice(-step))
  }
}

export const SITUATIONS: Readonly<Record<SituationName, Situation>> = {
  'no fault': { affected: (pods) => firstOf(pods, 3), isInMoment: never, play: () => undefined },
  'a deployment': {
    affected: (pods) => firstOf(pods, 4),
    // Two steps have begun when the first old pods leave.
    members: (pods) => nodesOf({ nodes: pods + 2 * firstOf(pods, 4).length }),
    isInMoment: (atMs) => atMs >= 0 && atMs % STEP_MS < LEVEL_PASSED_MS,
    play: deploy,
  },
  'a killed pod': { affected: () => nodesOf({ nodes: 1 }), isInMoment: never, play: fallSilent },
  'a lost zone': {
    affected: (pods) => nodesOf({ nodes: pods }).filter((_, index) => index % ZONES === 0),
    isInMoment: isUnnoticed,
    play: fallSilent,
  },
  'a split': {
    affected: (pods) => firstOf(pods, 3),
    isInMoment: isUnnoticed,
    play({ world, ready }, affected, runUntil) {
      runUntil(0)
      const sides = [affected, ready.filter((node) => !affected.includes(node))]
      injectFault(world, { type: 'split', sides, atMs: 0 })
      runUntil(SPLIT_MS)
      injectFault(world, { type: 'heal', atMs: 0 })
    },
  },
}

/**
 * The ways in which a situation can hit a key. `xx-`: its first two nodes are affected, and the third is not.
 * A pattern that needs more affected pods than there are is left out.
 */
export function placesOf(situation: Situation, pods: number): Place[] {
  const affected = situation.affected(pods)
  const placement = new Placement(situation.members?.(pods) ?? nodesOf({ nodes: pods }))
  const patternOf = (hashHi: number) =>
    placement
      .preferenceList(hashHi, 3)
      .map((node) => (affected.includes(node) ? 'x' : '-'))
      .join('')
  return ['---', 'x--', 'xx-', 'xxx']
    .filter((pattern) => pattern.lastIndexOf('x') < affected.length)
    .map((name) => ({ name, has: (hashHi) => patternOf(hashHi) === name }))
}

export interface Place {
  readonly name: string
  has(hashHi: number): boolean
}
