import { quote } from '../../base/documents/diagnostic.ts'
import { beginsWithZero, SAVE_AS_UTF_8, ZERO_FAULT } from '../../base/documents/text-encoding.ts'
import { CommandError } from '../../base/terminal/exit-code.ts'
import { LogFormatError, readLogLines } from './log-file.ts'
import type { LoggedRequest } from './logged-request.ts'
import { LogParser } from './parse-line.ts'
import { TimeSorter } from './time-sorter.ts'

/** Number of lines without a request that are kept as examples. */
const EXAMPLES_MAX = 3
/** At most so many lines above the heading of a table are its title. */
const TITLE_LINES_MAX = 10
/** Several requests can follow in the same line, as in `{"records":[{"time":...`. */
const LIST_START = /^\s*(?:\{\s*"\w+"\s*:\s*)*\[\s*\{/

const ZERO_ADVICE = `${ZERO_FAULT}: ${SAVE_AS_UTF_8}`
const ROW_ADVICE =
  'has no request, and neither has any other row: a row needs one cell for each column, a method, a path, and a time with seconds such as 2026-12-21 12:00:05 or 21.12.2026 12:00:05'

export interface AccessLog {
  /** The reader has to close them. */
  readonly requests: Pick<TimeSorter<LoggedRequest>, 'sorted' | 'close'>
  readonly unread: UnreadLines
}

/** Lines in which no request was found. */
export interface UnreadLines {
  readonly count: number
  /** Each with its place. */
  readonly examples: readonly string[]
}

/** The same for a command, which then ends with a message. */
export async function readLogOrFail(file: string): Promise<AccessLog> {
  try {
    return await readAccessLog(file)
  } catch (cause) {
    if (cause instanceof LogFormatError) {
      throw new CommandError(cause.message, { cause, exit: 'configuration' })
    }
    if (!(cause instanceof Error && 'code' in cause)) throw cause
    const message = `the log is not readable: ${cause.message}`
    throw new CommandError(message, { cause, exit: 'configuration' })
  }
}

/**
 * Reads a complete access log.
 *
 * @throws LogFormatError if no line has a request, because "0 would have been denied" would be
 *   wrong, or if several can be in one line. Or the error of the system.
 */
export async function readAccessLog(file: string): Promise<AccessLog> {
  const sorter = new TimeSorter<LoggedRequest>()
  const parser = new LogParser()
  const examples: string[] = []
  let count = 0
  let requests = 0
  for await (const lines of readLogLines(file)) {
    for (const { number: lineNumber, text: line } of lines) {
      if (line.trim() === '') continue
      const hasZeros = beginsWithZero(line)
      // Some exports fill their values up with zeros.
      const request = hasZeros ? undefined : parser.parse(line.replaceAll('\0', ''))
      if (request === 'heading' && requests === 0 && count <= TITLE_LINES_MAX) {
        count = 0
        examples.length = 0
      }
      if (typeof request === 'string') continue
      if (request !== undefined) {
        requests++
        await sorter.add(request, line.length)
        continue
      }
      count++
      if (requests === 0 && LIST_START.test(line)) {
        throw new LogFormatError(
          `${file}:${lineNumber} begins a list in JSON: format the file with "jq ." first, and use the result`,
        )
      }
      if (examples.length >= EXAMPLES_MAX) continue
      examples.push(`${file}:${lineNumber} ${hasZeros ? ZERO_ADVICE : quote(line)}`)
    }
  }
  if (requests === 0 && count > 0) {
    const withZeros = examples.find((example) => example.endsWith(ZERO_ADVICE))
    if (withZeros !== undefined) throw new LogFormatError(withZeros)
    if (parser.hasTable) throw new LogFormatError(`${examples[0]} ${ROW_ADVICE}`)
    throw new LogFormatError(
      `${examples[0]} is not a line of an access log, and neither is any other: use a log in the combined format of nginx and Apache, in JSON, or of HAProxy or an AWS load balancer`,
    )
  }
  return { requests: sorter, unread: { count, examples } }
}
