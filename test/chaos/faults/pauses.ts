import { setTimeout as after } from 'node:timers/promises'
import { gossipDelayBound } from '../../../sim/scenarios/scenario.ts'
import { asIn, type Fault, next, type Stage, usual } from './fault.ts'

const owner = (stage: Stage) => stage.owner
const { formula, bound } = gossipDelayBound

/** Processes stop and go on as if nothing had been: SIGSTOP, and SIGCONT. */
export const PAUSES: readonly Fault[] = [
  pause('pause-owner-1s', 'the owner of a saturated key', 1_000, owner),
  pause('pause-owner-5s', 'the owner of a saturated key', 5_000, owner),
  pause('pause-owner-10s', 'the owner of a saturated key', 10_000, owner),
  // What waited at the node may be decided twice when it goes on; no scenario tells of it.
  { ...pause('pause-other', 'a node that does not own the key', 5_000, next), formula, bound },
]

function pause(name: string, whom: string, forMs: number, victim: (stage: Stage) => string): Fault {
  return {
    ...usual,
    ...asIn('pause-owner'),
    name,
    story: `SIGSTOP of ${whom} for ${forMs / 1_000} s`,
    async strike(stage) {
      stage.cluster.pause(victim(stage))
      await after(forMs)
      stage.cluster.wake(victim(stage))
      await after(1_000)
    },
  }
}
