import { delimiterOf, parseCells } from '../../control/managed/files/csv-record.ts'
import type { LoggedRequest } from './logged-request.ts'
import { NamedValues } from './named-values.ts'

/** The names of the values in the W3C format, as of IIS and CloudFront. */
const W3C_FIELDS = /^#Fields:\s*/i
/** Other lines of this format that begin with `#`. */
const W3C_DIRECTIVE = /^#[A-Z][\w-]*:/i
/** The first line of a table that a log console has written. It has no values yet. */
const TABLE_HEADING = /^[^\d{}=]*(?:time|date)[^\d{}=]*$/i

/** Reads the lines below a heading that names their values. */
export class LogTable {
  #names: readonly string[] = []
  #split: (line: string) => readonly string[] = () => []

  /** Returns whether the line is a heading, or describes the file in another way. */
  readHeading(line: string, isFirst: boolean): boolean {
    if (W3C_FIELDS.test(line)) {
      this.#split = (text) => text.trim().split(text.includes('\t') ? '\t' : / +/)
      this.#names = this.#split(line.replace(W3C_FIELDS, ''))
      return true
    }
    if (W3C_DIRECTIVE.test(line)) return true
    if (!isFirst || !TABLE_HEADING.test(line)) return false
    const delimiter = delimiterOf(line)
    this.#split = (text) => parseCells(text, delimiter)
    this.#names = this.#split(line)
    return this.#names.length > 1
  }

  /** `parseLine` parses the line of a server that a column contains. */
  parse(
    line: string,
    parseLine: (line: string) => LoggedRequest | undefined,
  ): LoggedRequest | undefined {
    if (this.#names.length < 2) return undefined
    const cells = this.#split(line)
    if (cells.length !== this.#names.length) return undefined
    const values = new NamedValues()
    for (const [index, name] of this.#names.entries()) values.add(name, cells[index] ?? '')
    return values.toRequest() ?? values.innerRequest(parseLine)
  }
}
