import { setFlagsFromString } from 'node:v8'
import type { Driver } from '../driver.ts'

/** The bytecode that a function runs before V8 looks at it again, in bytes. The default is 67,584. */
export const CHANGE_BUDGET = 1_000_000
export const CALM_BUDGET = 12_000
/** A cluster is calm when its ring and its links have not changed for this long. */
export const CALM_AFTER_MS = 10_000

/** Later versions than Node 20 do not have this flag. They have a second, cheap optimiser instead. */
function setInterruptBudget(bytes: number): void {
  if (process.versions.v8.startsWith('11.3.')) setFlagsFromString(`--interrupt-budget=${bytes}`)
}

/**
 * Lets V8 optimise late while a large cluster changes, and early while it is calm. Call it only if the node has
 * its own process.
 *
 * Each change of a fleet runs loops over all members, which V8 then takes for hot code. All pods would compile
 * it at the same time, for longer than it runs. But the code of a check or a frame runs only a few times a
 * second in each pod. With a large budget it stays unoptimised for hours, and takes half as long again.
 *
 * A function keeps a budget until it has used it up. So a new node waits with the large one until it has been calm once.
 */
export function scheduleOptimiser(driver: Driver, setBudget = setInterruptBudget): void {
  const { mode } = driver.core.replica.membership
  let changedMs = driver.timeMs()
  let budget: number | undefined
  const use = (bytes: number) => {
    if (bytes !== budget) setBudget(bytes)
    budget = bytes
  }
  driver.onClusterEvent(({ type }) => {
    if (type !== 'link' && type !== 'ring_changed') return
    changedMs = driver.timeMs()
    if (budget !== undefined) use(CHANGE_BUDGET)
  })
  driver.onTick((nowMs) => {
    const isCalm = nowMs - changedMs >= CALM_AFTER_MS
    if (isCalm && (mode.isLarge || budget !== undefined)) use(CALM_BUDGET)
  })
}
