import { setFlagsFromString } from 'node:v8'
import type { Driver } from '../driver.ts'

/** The bytecode that a function runs before V8 looks at it again. The default is 135,168 bytes. */
const BUDGET_FLAG = '--interrupt-budget=1000000'

/**
 * Lets V8 optimise a function later once the cluster is large. Call it only if the node has its own process.
 *
 * Each change of a fleet runs loops over all members, which V8 then takes for hot code. All pods would compile
 * it at the same time, for longer than it runs. Later versions than Node 20 do not have this flag.
 */
export function optimiseLaterInFleets(driver: Driver): void {
  let isDue = process.versions.v8.startsWith('11.3.')
  driver.onClusterEvent(() => {
    if (!isDue || !driver.core.replica.membership.mode.isLarge) return
    isDue = false
    setFlagsFromString(BUDGET_FLAG)
  })
}
