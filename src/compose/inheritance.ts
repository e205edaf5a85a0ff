import { copyCounts } from '../core/limiter/restore/copy-counts.ts'
import type { RunParts } from '../protocols/open-protocols.ts'

/** See `EntryStore.restore`. */
const STEP_ENTRIES = 250

type Heir = Pick<RunParts, 'runtime' | 'control'>

/** The limits that operators have set, for a next run with the same hashes. One with a disk has read them. */
export async function inheritLimits(former: Heir, { control: { limits } }: Heir): Promise<void> {
  if (limits.store.isPersistent) return
  const writes = [...former.runtime.driver.core.replica.entries.versions.all()]
  for (let at = 0; at < writes.length; at += STEP_ENTRIES)
    await limits.store.restore(writes.slice(at, at + STEP_ENTRIES))
  await limits.settled()
}

/** The former run decides until the next one takes over, so nothing may be awaited between this call and that. */
export function inheritCounts(former: Heir, next: Heir): void {
  const limiterOf = ({ runtime: { driver } }: Heir) => {
    return { limiter: driver.core.limiter, nowMs: driver.timeMs() }
  }
  copyCounts(limiterOf(former), limiterOf(next))
}
