import { isUtf8 } from 'node:buffer'
import { decodeWithFaults, TextError } from '../../../base/documents/text-encoding.ts'
import { BATCH_CHECKS_MAX, BODY_BYTES_MAX } from '../../server/resource-limits.ts'
import { bodyNotText, bodyTooLarge } from '../body/json-parser.ts'
import { WITHDRAWN } from './protocol.ts'

/** Reads a line of a client. Each body is measured and decoded as if it had its own request. */

/** A `StreamedCheck` of which only the id is validated. A `ProblemError` replaces an unreadable body. */
export type ReceivedCheck = [
  id: number,
  timeoutMs?: unknown,
  body?: unknown,
  priority?: unknown,
  traceparent?: unknown,
  checkId?: unknown,
]

/** The id of a problem that concerns the whole stream. */
export const NO_ID = 0

const BODY_INDEX = 2

/** @throws Error if the line is no list of checks with ids. Then none of them is decided. */
export function parseLine(line: Buffer): readonly ReceivedCheck[] {
  const checks = parseChecks(line.toString())
  if (line.length <= BODY_BYTES_MAX && isUtf8(line)) return checks
  findBodies(line, (at, start, end) => {
    const check = checks[at] as ReceivedCheck
    const body = line.subarray(start, end)
    if (body.length > BODY_BYTES_MAX) check[BODY_INDEX] = bodyTooLarge(BODY_BYTES_MAX)
    else if (!isUtf8(body)) check[BODY_INDEX] = bodyNotText(new TextError(decodeWithFaults(body)))
  })
  return checks
}

type Lines = readonly (readonly ReceivedCheck[])[]

/** Removes withdrawals, and the checks in these lines that they name. */
export function withoutWithdrawn(lines: Lines): Lines {
  if (!lines.some(hasWithdrawal)) return lines
  const ids = new Set(
    lines
      .flat()
      .filter(isWithdrawal)
      .map(([id]) => id),
  )
  return lines.map((checks) => checks.filter(([id]) => !ids.has(id)))
}

function hasWithdrawal(checks: readonly ReceivedCheck[]): boolean {
  return checks.some(isWithdrawal)
}

function isWithdrawal(check: ReceivedCheck): boolean {
  return check[1] === WITHDRAWN && check.length === BODY_INDEX
}

function parseChecks(text: string): readonly ReceivedCheck[] {
  let checks: unknown
  try {
    checks = JSON.parse(text)
  } catch (cause) {
    throw new Error(`a line is not JSON: ${(cause as Error).message}`, { cause })
  }
  if (Array.isArray(checks) && checks.length <= BATCH_CHECKS_MAX && checks.every(hasId)) {
    return checks
  }
  throw new Error(
    `a line is not a list of up to ${BATCH_CHECKS_MAX} checks, such as [[1,500,{"rule":"api","key":"a"}]]: each has an id from 1, a timeout and a body`,
  )
}

function hasId(check: unknown): check is ReceivedCheck {
  return Array.isArray(check) && Number.isSafeInteger(check[0]) && check[0] > NO_ID
}

const QUOTE = 0x22
const COMMA = 0x2c
const BACKSLASH = 0x5c
const LIST_START = 0x5b
const LIST_END = 0x5d
const OBJECT_START = 0x7b
const OBJECT_END = 0x7d
/** The items of a check are within the list of the line, and within their own. */
const ITEM_DEPTH = 2

/**
 * Reports where each body is in a valid line. Serialising a body again would give another size, and
 * overflow the stack if it is deeply nested.
 */
function findBodies(line: Buffer, onBody: (at: number, start: number, end: number) => void): void {
  let depth = 0
  let check = 0
  let item = 0
  let itemStart = 0
  for (let at = 0; at < line.length; at++) {
    const byte = line[at]
    if (byte === QUOTE) at = endOfString(line, at)
    else if (byte === LIST_START || byte === OBJECT_START) depth += 1
    else if (depth === ITEM_DEPTH && (byte === COMMA || byte === LIST_END)) {
      if (item === BODY_INDEX) onBody(check, itemStart, at)
      item += 1
      itemStart = at + 1
    }
    if (byte !== LIST_END && byte !== OBJECT_END) continue
    depth -= 1
    if (depth < ITEM_DEPTH) {
      check += 1
      item = 0
    }
  }
}

/** The position of the quote that ends a string. */
function endOfString(line: Buffer, start: number): number {
  let at = start + 1
  while (at < line.length && line[at] !== QUOTE) at += line[at] === BACKSLASH ? 2 : 1
  return at
}
