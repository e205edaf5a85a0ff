import { DisciplinedClock } from '../../core/node/disciplined-clock.ts'

/** The time source of a node. */
export interface Clock {
  /** Milliseconds since 1970. Should never go backwards. */
  nowMs(): number
  /** See `DisciplinedClock`. Default: the clock is always right. */
  follow?(isConfirmed: (behindMs: number) => boolean): number
  readonly errorMs?: number
}

/** The clock of one node, which makes it follow the wall clock. */
export function createWallClock(): Clock {
  return new DisciplinedClock(performance, Date)
}
