import { setImmediate } from 'node:timers/promises'
import type { Control } from '../control/open-control.ts'
import { type EntryWrite, RESTORED_WRITES_MAX } from '../control/store/entry-store.ts'
import { copyInSteps } from '../core/limiter/restore/copy-counts.ts'
import type { Protocols, RunParts } from '../protocols/open-protocols.ts'

/** Gives a run the limits that operators have set in the former one. A node with a disk has read them. */
export async function inheritLimits(
  writes: readonly EntryWrite[],
  { limits }: Control,
): Promise<void> {
  for (let at = 0; at < writes.length && !limits.store.isPersistent; at += RESTORED_WRITES_MAX)
    await limits.store.restore(writes.slice(at, at + RESTORED_WRITES_MAX))
  await limits.settled()
}

/** The present run answers while its counts are copied. Then `next` takes over, with no check in between. */
export async function continueWithCounts(protocols: Protocols, next: RunParts): Promise<void> {
  const limiterOf = ({ runtime: { driver } }: RunParts) => {
    return { limiter: driver.core.limiter, nowMs: () => driver.timeMs() }
  }
  for (const _ of copyInSteps(limiterOf(protocols.parts), limiterOf(next))) {
    protocols.prolongRestart()
    await setImmediate()
  }
  protocols.continueWith(next)
}
