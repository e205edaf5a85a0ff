import { quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import type { OverrideDefinition } from '../definition.ts'
import { literalText } from '../matching/wildcard.ts'

/**
 * Finds overrides that no key gets.
 *
 * Patterns with the same amount of text are tried in the order of the file. A pattern that matches
 * everything that another one matches also matches the bare text of the other. So it has no more
 * text, and it is tried first only if both have the same text. Then it is the wider one if it has a
 * wildcard wherever the other has one.
 */
export function findShadowedOverrides(overrides: readonly OverrideDefinition[]): UnlocatedError[] {
  const patterns = overrides.flatMap((override, index) => {
    const { key } = override
    return key.includes('*') ? [{ index, override, wildcards: wildcardPositions(key) }] : []
  })
  const earlierByText = new Map<string, (typeof patterns)[number][]>()
  return patterns.flatMap((late): UnlocatedError[] => {
    const { rule, key } = late.override
    const text = `${rule} ${literalText(key)}`
    const earlier = earlierByText.get(text) ?? []
    earlierByText.set(text, earlier)
    const first = earlier.find((early) => {
      return (
        expiresNoEarlier(early, late) &&
        [...late.wildcards].every((wildcard) => early.wildcards.has(wildcard))
      )
    })
    earlier.push(late)
    if (first === undefined) return []
    const path = ['overrides', `${late.index}`, 'key']
    const message = `overrides[${first.index}], for ${quote(first.override.key)}, matches all these keys and comes first: move this override above it, or remove one`
    return [{ path, at: 'value', code: 'override_shadowed', message }]
  })
}

interface OverrideHolder {
  readonly override: OverrideDefinition
}

function expiresNoEarlier(early: OverrideHolder, late: OverrideHolder): boolean {
  const end = ({ override }: OverrideHolder) => override.expiresMs ?? Number.POSITIVE_INFINITY
  return end(early) >= end(late)
}

/** The positions of the wildcards of a pattern: the number of other characters before each. */
function wildcardPositions(key: string): ReadonlySet<number> {
  const wildcards = new Set<number>()
  let before = 0
  for (const character of key) {
    if (character === '*') wildcards.add(before)
    else before++
  }
  return wildcards
}
