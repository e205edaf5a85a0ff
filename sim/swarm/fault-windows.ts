import { START_AHEAD_MS_MAX } from '../../cluster/membership/clock-offsets.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { type Experiment, nodesOf, steppedAheadMs } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'

/**
 * A fault and its duration. During this window, and for a while after it, nodes have less
 * information about each other than usual. Times are virtual milliseconds since the cluster was
 * ready.
 */
export interface FaultWindow {
  readonly fault: Fault
  readonly fromMs: number
  readonly untilMs: number
  /** Nodes that some others cannot reach. */
  readonly nodes: readonly NodeId[]
  /** The recovery ends all faults but this one, so it may include the load of the probe. */
  readonly outlastsRecovery?: boolean
}

/**
 * The fault windows of an experiment, in the order of its faults. A fault that only ends others has
 * none.
 */
export function faultWindowsOf(experiment: Experiment): FaultWindow[] {
  const windows = experiment.faults.flatMap((fault) => faultWindowOf(fault, experiment) ?? [])
  return [...windows, ...windows.flatMap((window) => refusalAfter(window, experiment) ?? [])]
}

/**
 * A node that starts with a clock far ahead is refused, and answers as in a split. The simulator has no
 * restart within the process, so that lasts until the others reach the time of its start.
 */
function refusalAfter(
  { fault, untilMs: startMs }: FaultWindow,
  experiment: Experiment,
): FaultWindow | undefined {
  if (!ENDS_PROCESS.includes(fault.type) || !('node' in fault)) return undefined
  const { node } = fault
  const aheadMs = steppedAheadMs(experiment, node, startMs)
  if (aheadMs <= START_AHEAD_MS_MAX) return undefined
  const nodes = nodesOf(experiment)
  const sides = [[node], nodes.filter((id) => id !== node)]
  const split: Fault = { atMs: startMs, type: 'split', sides }
  const untilMs = startMs + aheadMs
  const outlastsRecovery = untilMs > experiment.safetyMs
  return { fault: split, fromMs: startMs, untilMs, nodes, outlastsRecovery }
}

const ENDS_PROCESS = ['kill', 'power-off', 'leave', 'targeted-crash', 'byzantine']

function faultWindowOf(fault: Fault, experiment: Experiment): FaultWindow | undefined {
  const fromMs = fault.atMs
  const until = (ends: (other: Fault) => boolean): number => {
    const end = experiment.faults.find((other) => other.atMs > fromMs && ends(other))
    return end?.atMs ?? experiment.safetyMs
  }
  const window = (nodes: readonly NodeId[], untilMs: number) => ({ fault, fromMs, untilMs, nodes })
  switch (fault.type) {
    case 'kill':
    case 'power-off':
    case 'leave':
    case 'targeted-crash':
    case 'byzantine': {
      const { node } = fault
      return window(
        [node],
        until((other) => other.type === 'start' && other.node === node),
      )
    }
    case 'start':
      return window([fault.node], fromMs)
    case 'pause':
    case 'slow':
      return window([fault.node], fromMs + fault.forMs)
    case 'split':
      return window(nodesOf(experiment), until(isHeal))
    case 'cut':
      return window([fault.a, fault.b], until(isHeal))
    case 'cut-one-way':
      return window([fault.from, fault.to], until(isHeal))
    case 'clog':
      return window([fault.from, fault.to], fromMs + fault.forMs)
    case 'heal':
    case 'clock-step':
    case 'disk-hang':
    case 'disk-loss':
    case 'reload':
      return undefined
  }
}

function isHeal({ type }: Fault): boolean {
  return type === 'heal'
}

/** Whether two windows overlap, or are at most `graceMs` apart. */
export function overlaps(a: FaultWindow, b: FaultWindow, graceMs: number): boolean {
  return a.fromMs <= b.untilMs + graceMs && b.fromMs <= a.untilMs + graceMs
}
