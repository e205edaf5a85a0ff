import { type Path, quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import type { RulesShape } from './schema.ts'

/** Texts for people can have any character. */
const NOTES: readonly string[] = ['description', 'reason']

/**
 * Finds characters that come from word processors, web pages or the end of a line. Requests do
 * not have them, so the condition, key or name with them never applies.
 */
export function findCharacterErrors({
  tiers,
  rules,
  overrides,
}: Omit<RulesShape, 'version'>): UnlocatedError[] {
  const texts = { tiers, rules, overrides }
  // Most files have only ASCII.
  const hasOthers = (value: unknown) => NOT_PRINTABLE_ASCII.test(JSON.stringify(value))
  return hasOthers({ tiers, rules }) || overrides?.some(hasOthers)
    ? findOddCharacters([], texts, NOTES, characterProblem)
    : []
}

/** In JSON, which escapes control characters. */
const NOT_PRINTABLE_ASCII = /[^\x20-\x7e]|\\[^"\\]/

/** Searches all texts in a value, except those below the `ignored` properties. */
export function findOddCharacters(
  path: Path,
  value: unknown,
  ignored: readonly string[],
  problemOf = problemOfExactText,
): UnlocatedError[] {
  if (typeof value === 'string') {
    const problem = problemOf(value)
    const message = `${path.at(-1)} ${quote(value)} ${problem}`
    return problem === undefined ? [] : [{ path, at: 'value', code: 'odd_character', message }]
  }
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, item]) => {
    return ignored.includes(name)
      ? []
      : findOddCharacters([...path, name], item, ignored, problemOf)
  })
}

/** An editor may have replaced only the first one. */
const TYPOGRAPHIC_QUOTES = /^[“”„«»‹›‘’‚](.*)[“”«»‹›‘’"']$/s
/** Without joiners, which some scripts and emoji need. */
const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\u00a0\u00ad\u200b\u2028\u2029\u202f\u2060\ufeff]/u

function characterProblem(text: string): string | undefined {
  const [, quoted] = TYPOGRAPHIC_QUOTES.exec(text) ?? []
  if (quoted !== undefined) return `has typographic quotes: write ${quote(quoted)}`
  const [invisible] = INVISIBLE.exec(text) ?? []
  if (invisible !== undefined) {
    const code = invisible.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
    return `has an invisible character (U+${code}): write the text again without it`
  }
  return undefined
}

/** Envoy's files are compared byte by byte. In rules, both forms of an accent apply. */
function problemOfExactText(text: string): string | undefined {
  if (text === text.normalize()) return characterProblem(text)
  return 'has accents as separate characters, as in file names of macOS: type the text again'
}
