import { every } from '../model/check-times.ts'
import type { HeldKey } from '../model/key-sample.ts'
import type { Oracle } from '../oracle.ts'

/** Invariant 7: nodes with equal counts of a key compute the same level for the same time. */
export const foldDeterminism: Oracle = {
  invariant: 7,
  name: 'equal state, equal level',
  watch({ sample, judges, report }) {
    return every(500, () => {
      // The time of the clock that is furthest ahead. Slices that its node has dropped no longer
      // count.
      const atMs = sample.held.reduce((latest, { nowMs }) => Math.max(latest, nowMs), 0)
      const levels = new Map<string, { readonly held: HeldKey; readonly level: number }>()
      for (const held of sample.held) {
        const level = held.levelAt(atMs)
        if (level === undefined) continue
        const state = stateText(held)
        const same = levels.get(state)
        judges(same !== undefined)
        if (same === undefined) levels.set(state, { held, level })
        else if (same.level !== level) {
          report(
            `${same.held.node} and ${held.node} have equal counts of ${sample.key?.hashHex} but the levels ${same.level} and ${level}`,
          )
        }
      }
    })
  },
}

/** Equal texts for equal counts under equal limits. */
function stateText({ limit, limitIndex, folded }: HeldKey): string {
  const { oldestSlice, counts: actorCounts, owed } = folded
  const { tokenUnits, drainPerMs, capacityUnits, sliceMs, slices, sinceMs = 0 } = limit
  // Slices of a time when other limits may have applied, as far as the node knows.
  const former = Math.max(0, Math.min(slices, Math.floor(sinceMs / sliceMs) - oldestSlice + 1))
  const counts = actorCounts
    .filter(({ tokens }) => tokens.some((count) => count > 0))
    .map(({ node, incarnation, credit = false, tokens }) => {
      return `${node}#${incarnation} ${credit} ${tokens.join()}`
    })
    .sort()
  return `${limitIndex} ${tokenUnits} ${drainPerMs} ${capacityUnits} ${sliceMs} ${slices} ${former} ${oldestSlice} ${counts.join(' ')} ${owed.join()}`
}
