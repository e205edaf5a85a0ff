import { type AskCluster, DisciplinedClock } from '../../core/node/disciplined-clock.ts'

/** The time source of a node. */
export interface Clock {
  /** Milliseconds since 1970. Should never go backwards. */
  nowMs(): number
  /** See `DisciplinedClock`. Default: the clock is always right. */
  follow?(isConfirmed: (behindMs: number) => boolean, askCluster?: AskCluster): number
  readonly errorMs?: number
  readonly behindMs?: number
  readonly slowedMs?: number
}

/** The clock of one node, which makes it follow the wall clock. `startMs`: its first time, if that is known better. */
export function createWallClock(startMs?: number): Clock {
  return new DisciplinedClock(performance, Date, startMs)
}
