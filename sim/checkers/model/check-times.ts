import { RECOVERY_MS } from '../../engine/experiment.ts'
import { OBSERVER_INTERVAL_MS, type Observer } from '../../engine/observer.ts'
import type { OracleContext } from '../oracle.ts'

type Checks = Required<Pick<Observer, 'onInterval'>>

/** Runs the check once, when the cluster had time to recover. */
export function afterRecovery({ world, timeline }: OracleContext, check: () => void): Checks {
  const dueMs = timeline.recoveryStartMs + RECOVERY_MS
  return {
    onInterval() {
      if (world.nowMs >= dueMs && world.nowMs < dueMs + OBSERVER_INTERVAL_MS) check()
    },
  }
}

/** Runs the check regularly. `turn` counts from 1. */
export function every(ms: number, check: (turn: number) => void): Checks {
  const intervalsPerTurn = Math.ceil(ms / OBSERVER_INTERVAL_MS)
  let intervals = 0
  return {
    onInterval() {
      intervals += 1
      if (intervals % intervalsPerTurn === 0) check(intervals / intervalsPerTurn)
    },
  }
}
