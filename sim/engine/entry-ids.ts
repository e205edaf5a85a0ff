import { ENTRY_ID_LENGTH, idCharacter } from '../../cluster/entries/entry-id.ts'
import { mix } from '../../crdt/slice-digest.ts'
import type { RolloutIds } from '../../src/control/rollouts/trial/rollout.ts'

/** Like the start of a SHA-256 digest, which the core cannot compute. */
export function entryIdOf(entry: string): string {
  let hash = 0
  for (let at = 0; at < entry.length; at++) hash = mix(hash, entry.charCodeAt(at), at, 1)
  const characters = Array.from({ length: ENTRY_ID_LENGTH }, (_, index) => {
    return idCharacter(mix(hash, index, 2, 3) >>> 26)
  })
  return characters.join('')
}

export function rolloutIdsOf(rule: string): RolloutIds {
  return {
    rollout: entryIdOf(`rollout ${rule}`),
    limits: entryIdOf(`limits ${rule}`),
    report: (node) => entryIdOf(`report ${rule} ${node}`),
  }
}
