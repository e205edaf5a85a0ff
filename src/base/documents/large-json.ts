import type { Path } from './diagnostic.ts'
import { createPlaces } from './text-places.ts'
import type { YamlDocument } from './yaml-value.ts'

/**
 * Reads JSON, which programs write, in a tenth of the time and memory of other YAML. Returns undefined
 * for everything else, and if a property is repeated.
 */
export function parseLargeJson(text: string, depthMax: number): YamlDocument | undefined {
  if (!/^\s*\{/.test(text)) return undefined
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    return undefined
  }
  if (countProperties(value, depthMax) !== countNames(text)) return undefined
  let places: ReturnType<typeof createPlaces> | undefined
  const index = new JsonIndex(text)
  return {
    value,
    errors: [],
    locate(path, at) {
      places ??= createPlaces(text)
      return places(index.find(path, at))
    },
    textAt: (path, at) => index.textAt(path, at),
  }
}

/** NaN if the value is nested deeper. */
function countProperties(value: unknown, depthMax: number): number {
  if (typeof value !== 'object' || value === null) return 0
  if (depthMax === 0) return Number.NaN
  const items = Object.values(value)
  let count = Array.isArray(value) ? 0 : items.length
  for (const item of items) count += countProperties(item, depthMax - 1)
  return count
}

const TEXT_OR_NAME = /"[^"\\]*(?:\\.[^"\\]*)*"(\s*:)?/g

/** The number of properties as written in valid JSON. */
function countNames(text: string): number {
  let count = 0
  for (const [, colon] of text.matchAll(TEXT_OR_NAME)) if (colon !== undefined) count += 1
  return count
}

/** The offsets of the values in an object or list. */
interface Children {
  /** Undefined for a list. */
  readonly names?: string[]
  readonly nameStarts: number[]
  readonly valueStarts: number[]
}

/** A text, a punctuation mark, or a number or word. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g

/** From this level on, values are short: finding their children again costs less than keeping them. */
const KEPT_LEVELS = 2

/** Finds values in the text of valid JSON. Only those whose positions are needed are visited. */
class JsonIndex {
  readonly #text: string
  /** The children of the document and its properties, by offset. */
  readonly #kept = new Map<number, Children>()

  constructor(text: string) {
    this.#text = text
  }

  /** The offset of a value or its name. If a step does not exist, that of the last one that does. */
  find(path: Path, at: 'key' | 'value'): number {
    let start = this.#text.search(/\S/)
    let nameStart: number | undefined
    for (const [level, step] of path.entries()) {
      const children = this.#childrenOf(start, level)
      const position = children?.names ? children.names.indexOf(step) : Number(step)
      const valueStart = children?.valueStarts[position]
      if (valueStart === undefined) return start
      nameStart = children?.nameStarts[position]
      start = valueStart
    }
    return at === 'key' ? (nameStart ?? start) : start
  }

  /** A text without quotes, or a number as written. Undefined for an object or list. */
  textAt(path: Path, at: 'key' | 'value'): string | undefined {
    const token = this.#tokenAt(this.find(path, at))
    if (token === '{' || token === '[') return undefined
    return token.startsWith('"') ? (JSON.parse(token) as string) : token
  }

  #tokenAt(offset: number): string {
    TOKEN.lastIndex = offset
    return TOKEN.exec(this.#text)?.[0] ?? ''
  }

  #childrenOf(start: number, level: number): Children | undefined {
    const known = this.#kept.get(start)
    if (known !== undefined) return known
    const first = this.#text.charAt(start)
    if (first !== '{' && first !== '[') return undefined
    const children = findChildren(this.#text, start)
    if (level < KEPT_LEVELS) this.#kept.set(start, children)
    return children
  }
}

function findChildren(text: string, start: number): Children {
  const names: string[] | undefined = text.charAt(start) === '{' ? [] : undefined
  const nameStarts: number[] = []
  const valueStarts: number[] = []
  let depth = 0
  let previous = ''
  TOKEN.lastIndex = start
  for (let match = TOKEN.exec(text); match !== null; match = TOKEN.exec(text)) {
    const [token] = match
    const isClosing = token === '}' || token === ']'
    if (isClosing) depth -= 1
    if (depth === 0 && isClosing) break
    if (depth === 1 && !isClosing && token !== ',' && token !== ':') {
      if (names === undefined || previous === ':') valueStarts.push(match.index)
      else {
        names.push(JSON.parse(token) as string)
        nameStarts.push(match.index)
      }
    }
    if (token === '{' || token === '[') depth += 1
    previous = token
  }
  return { ...(names && { names }), nameStarts, valueStarts }
}
