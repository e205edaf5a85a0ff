import { StringDecoder } from 'node:string_decoder'
import { type FileProblem, openIfExists } from '../../../base/data-file.ts'
import { decodeWindow, type UsageWindow } from './usage-window.ts'

/**
 * A file of usage has lines of JSON. A list is a window. An object is a header, which applies to the
 * windows after it; each write begins with one.
 *
 * Format 1, of release 0.3.0, has no headers: the name of the file gives the unit. That release skips
 * headers, so it reads format 2 after a rollback.
 */
const FORMAT = 2
const HEADER_START = '{"format":'
/** So much is processed in one turn of the event loop. */
const CHUNK_BYTES = 16 * 1024

export interface Header {
  readonly unit: 'minute' | 'hour'
  /** Minutes may follow the hours. */
  readonly isOpen?: boolean | undefined
  /** The usage before this time was removed to make room. */
  readonly sinceMs?: number | undefined
  /** The checksum of a file of minutes that this file includes. */
  readonly includes?: string
}

/** `isHour`: the sum of an hour, in which a key may have been listed only in some minutes. */
export type StoredWindow = UsageWindow & { readonly isHour: boolean }

export type Line = { readonly text: string } & (
  | { readonly type: 'header'; readonly header: Header }
  | { readonly type: 'window'; readonly window: StoredWindow }
  /** A crash has left a part of the line. */
  | { readonly type: 'torn' }
  | { readonly type: 'foreign'; readonly problem: FileProblem }
)

/** The file of one day. */
export interface DayFile {
  readonly day: string
  readonly path: string
  readonly bytes: number
  /** The first one. Undefined in format 1. */
  readonly header: Header | undefined
}

export function encodeHeader(header: Header): string {
  return `${JSON.stringify({ format: FORMAT, ...header })}\n`
}

/**
 * Reads the first of `paths` that exists. Skips windows whose lines lack `wanted`, and those that were
 * written twice after an error of the disk.
 */
export async function* readLines(
  paths: readonly string[],
  wanted = '',
): AsyncGenerator<Line, void> {
  const [path, ...others] = paths
  if (path === undefined) return
  const handle = await openIfExists(path)
  if (handle === undefined) return yield* readLines(others, wanted)
  try {
    const parser = new LineParser(path.endsWith('.hours'))
    const decoder = new StringDecoder()
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    for (let rest: string | undefined = ''; rest !== undefined;) {
      const { bytesRead } = await handle.read(chunk, 0, CHUNK_BYTES, null)
      const texts: string[] = (rest + decoder.write(chunk.subarray(0, bytesRead))).split('\n')
      rest = bytesRead === 0 ? undefined : texts.pop()
      for (const text of texts) {
        const isWanted = text !== '' && (text.startsWith('{') || text.includes(wanted))
        const line = isWanted ? parser.parse(text) : undefined
        if (line !== undefined) yield line
      }
    }
  } finally {
    await handle.close()
  }
}

/** The first header of a file, or why this release cannot use the file. */
export async function readHeader(
  paths: readonly string[],
): Promise<Header | FileProblem | undefined> {
  for await (const line of readLines(paths)) {
    if (line.type === 'header') return line.header
    if (line.type === 'foreign') return line.problem
    if (line.type === 'window') break
  }
  return undefined
}

class LineParser {
  readonly #known = new Set<string>()
  #isHour: boolean
  #isOtherFormat = false

  constructor(isHour: boolean) {
    this.#isHour = isHour
  }

  parse(text: string): Line | undefined {
    const value = parseJson(text)
    if (value === undefined && isTorn(text)) return { type: 'torn', text }
    if (typeof value !== 'object' || value === null) {
      return { type: 'foreign', text, problem: this.#isOtherFormat ? 'version' : 'damaged' }
    }
    if (!Array.isArray(value)) return this.#parseHeader(text, value)
    const window = this.#isOtherFormat ? undefined : decodeWindow(value)
    if (window === undefined) return { type: 'foreign', text, problem: 'version' }
    const id = JSON.stringify([window.startMs, window.order, window.rule])
    if (this.#known.has(id)) return undefined
    this.#known.add(id)
    return { type: 'window', text, window: { ...window, isHour: this.#isHour } }
  }

  #parseHeader(text: string, value: object): Line {
    const { format, unit, isOpen, sinceMs, includes } = value as Readonly<Record<string, unknown>>
    this.#isOtherFormat = format !== FORMAT || (unit !== 'minute' && unit !== 'hour')
    if (this.#isOtherFormat) return { type: 'foreign', text, problem: 'version' }
    this.#isHour = unit === 'hour'
    const header: Header = {
      unit: this.#isHour ? 'hour' : 'minute',
      isOpen: isOpen === true,
      ...(typeof sinceMs === 'number' && { sinceMs }),
      ...(typeof includes === 'string' && { includes }),
    }
    return { type: 'header', text, header }
  }
}

/** Whether a line begins like a window or header. After a power cut, any part of it may be zeros. */
function isTorn(text: string): boolean {
  const [start = ''] = text.split('\0', 1)
  return /^\[\d*(,|$)/.test(start) || HEADER_START.startsWith(start.slice(0, HEADER_START.length))
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
