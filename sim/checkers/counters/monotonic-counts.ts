import { countsOfActor, type HeldKey } from '../model/key-sample.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Invariant 9: no live count, of admissions or refunds, decreases on a node while its process runs.
 * The oracle compares two samples of the same key. It stops when the node's table has been full,
 * because an evicted key may return with lower counts.
 */
export const monotonicCounts: Oracle = {
  invariant: 9,
  name: 'no live count decreases',
  watch({ world, sample, judges, report }) {
    let previous: readonly HeldKey[] = []
    let previousKey: ReferenceKey | undefined
    const startCounts = new Map<string, number>()
    return {
      onInterval() {
        const { key, held } = sample
        if (key !== undefined && key === previousKey) {
          for (const then of previous) {
            if (startCounts.get(then.node) !== world.startCount(then.node)) continue
            const now = held.find((other) => other.node === then.node && isSameLimit(then, other))
            judges(now !== undefined)
            const what = now === undefined ? undefined : decreasedCount(then, now)
            if (what !== undefined) report(`${what} of ${key.name}`)
          }
        }
        previous = held
        previousKey = key
        for (const { node } of held) startCounts.set(node, world.startCount(node))
      },
    }
  },
}

/** If limits change places, their counts move with them. */
function isSameLimit(then: HeldKey, now: HeldKey): boolean {
  const positions = then.roles.map((role) => now.roles.indexOf(role))
  const movedTo = positions.includes(-1) ? undefined : positions[then.limitIndex]
  return now.limitIndex === (movedTo ?? then.limitIndex)
}

function slicingOf({ tableLimits }: HeldKey): string {
  return tableLimits.map(({ sliceMs, slices }) => `${slices}×${sliceMs}`).join()
}

function decreasedCount(then: HeldKey, now: HeldKey): string | undefined {
  const isSameTable = then.table === now.table && slicingOf(then) === slicingOf(now)
  if (now.mayHaveEvicted || !isSameTable) return undefined
  for (const actorCounts of then.counts) {
    const current = countsOfActor(now.counts, actorCounts)
    for (let slice = now.oldestSlice; slice <= then.newestSlice; slice++) {
      const held = actorCounts.tokens[slice - then.oldestSlice] ?? 0
      const currentTokens = current?.tokens[slice - now.oldestSlice] ?? 0
      if (currentTokens >= held) continue
      return `${now.node} holds ${currentTokens} in slice ${slice} by ${actorCounts.node}#${actorCounts.incarnation} after ${held}`
    }
  }
  return undefined
}
