import type { Path, Problem } from './diagnostic.ts'
import type { TextPosition, YamlDocument } from './yaml-value.ts'

/**
 * Minimum number of characters that are parsed at once. The parser needs about thirty times as much
 * memory as the text.
 */
const PART_LENGTH_MIN = 64 * 1024

/** Some items of a list, as a document of their own. */
interface Part {
  readonly start: number
  readonly firstLine: number
  readonly firstItem: number
}

/** A property of the document whose value is a list with one item or more per line. */
interface List {
  readonly name: string
  /** What each item begins with. */
  readonly dash: string
  readonly parts: Part[]
  itemCount: number
  end: number
  endLine: number
}

/**
 * Reads a large document in parts, so that it needs little more memory than its values. `read` gets
 * the text of each part, and of the rest without the lists.
 */
export function readInParts(
  text: string,
  read: (text: string) => YamlDocument,
  partLengthMin = PART_LENGTH_MIN,
): YamlDocument {
  const lists = findLists(text, partLengthMin)
  const rest = read(textWithout(lists, text))
  const inRest = (problem: Problem) => ({ ...problem, ...restPlace(lists, problem) })
  const errors = rest.errors.map(inRest)
  const warnings = (rest.warnings ?? []).map(inRest)
  const values = new Map<string, unknown[]>()
  for (const list of lists) {
    const items: unknown[] = []
    for (const part of list.parts) {
      const found = read(partText(text, list, part))
      const inPart = (problem: Problem) => ({ ...problem, ...partPlace(part, problem) })
      errors.push(...found.errors.map(inPart))
      warnings.push(...(found.warnings ?? []).map(inPart))
      const { value } = found
      const texts = new Map<string, string>()
      if (Array.isArray(value)) for (const item of value) items.push(compact(item, texts))
    }
    values.set(list.name, items)
  }
  let last: { readonly part: Part; readonly document: YamlDocument } | undefined
  /** Errors are mostly in order, so the next one is often in the same part. */
  const documentOf = (list: List, part: Part) => {
    if (last?.part !== part) last = { part, document: read(partText(text, list, part)) }
    return last.document
  }
  const find = ([name, item, ...steps]: Path, at: 'key' | 'value') => {
    const list = lists.find((one) => one.name === name)
    if (list === undefined || (item === undefined && at === 'key')) return undefined
    const index = Number(item ?? 0)
    const part = list.parts.findLast(({ firstItem }) => firstItem <= index)
    if (part === undefined) return undefined
    const path = item === undefined ? [] : [`${index - part.firstItem}`, ...steps]
    return { part, path, document: documentOf(list, part) }
  }
  return {
    value: errors.length > 0 ? undefined : withLists(rest.value, values),
    errors: errors.sort((a, b) => a.line - b.line || a.column - b.column),
    warnings,
    locate(path, at) {
      const found = find(path, at)
      return found === undefined
        ? restPlace(lists, rest.locate(path, at))
        : partPlace(found.part, found.document.locate(found.path, at))
    },
    textAt(path, at) {
      const found = find(path, at)
      return found === undefined ? rest.textAt(path, at) : found.document.textAt(found.path, at)
    },
  }
}

/** Lists of the parser have room for more items, and each text is a copy. */
function compact(value: unknown, texts: Map<string, string>): unknown {
  if (typeof value === 'string') {
    const known = texts.get(value) ?? value
    texts.set(known, known)
    return known
  }
  if (Array.isArray(value)) return value.map((item) => compact(item, texts))
  if (typeof value !== 'object' || value === null) return value
  const properties = value as Record<string, unknown>
  for (const name of Object.keys(properties)) properties[name] = compact(properties[name], texts)
  return value
}

/** A line with only the name of a property. Its value begins in the next line. */
const NAME_LINE = /^([a-z]\w*):(?:[ \t]+(?:#.*)?)?\r?\n$/i
const EMPTY_LINE = /^[ \t]*(?:#.*)?\r?\n?$/
const ITEM_LINE = /^( *-)[ \t\r\n]/

function findLists(text: string, partLengthMin: number): readonly List[] {
  const lists: List[] = []
  /** The list to which the lines belong. */
  let open: List | undefined
  let name: string | undefined
  let lineNumber = 1
  for (let start = 0, end = 0; start < text.length; start = end, lineNumber++) {
    end = text.indexOf('\n', start) + 1 || text.length
    if (open !== undefined && isItem(text, start, open.dash)) {
      const part = open.parts.at(-1)
      if (part === undefined || start - part.start >= partLengthMin) {
        open.parts.push({ start, firstLine: lineNumber, firstItem: open.itemCount })
      }
      open.itemCount += 1
      continue
    }
    if (open !== undefined && ' \t\r\n#'.includes(text.charAt(start))) continue
    if (open !== undefined) {
      open.end = start
      open.endLine = lineNumber
      open = undefined
    }
    const line = text.slice(start, end)
    if (EMPTY_LINE.test(line)) continue
    const [, dash] = name === undefined ? [] : (ITEM_LINE.exec(line) ?? [])
    if (dash !== undefined && name !== undefined) {
      const parts = [{ start, firstLine: lineNumber, firstItem: 0 }]
      open = { name, dash, parts, itemCount: 1, end: text.length, endLine: lineNumber }
      lists.push(open)
    }
    name = NAME_LINE.exec(line)?.[1]
  }
  if (open !== undefined) open.endLine = lineNumber
  return lists
}

function isItem(text: string, start: number, dash: string): boolean {
  if (!text.startsWith(dash, start)) return false
  const next = text.charAt(start + dash.length)
  return next === '' || ' \t\r\n'.includes(next)
}

function textWithout(lists: readonly List[], text: string): string {
  let rest = ''
  let end = 0
  for (const list of lists) {
    rest += text.slice(end, list.parts[0]?.start)
    end = list.end
  }
  return rest + text.slice(end)
}

function partText(text: string, { parts, end }: List, part: Part): string {
  return text.slice(part.start, parts[parts.indexOf(part) + 1]?.start ?? end)
}

function partPlace({ firstLine }: Part, { line, column }: TextPosition): TextPosition {
  return { line: firstLine + line - 1, column }
}

/** The place in the text of a place in the text without the lists. */
function restPlace(lists: readonly List[], { line, column }: TextPosition): TextPosition {
  let original = line
  for (const { parts, endLine } of lists) {
    const firstLine = parts[0]?.firstLine ?? endLine
    if (original >= firstLine) original += endLine - firstLine
  }
  return { line: original, column }
}

function withLists(value: unknown, lists: ReadonlyMap<string, readonly unknown[]>): unknown {
  return lists.size === 0 ? value : { ...(value as object), ...Object.fromEntries(lists) }
}
