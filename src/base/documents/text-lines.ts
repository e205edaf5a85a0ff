/** One line of a file. */
export interface TextLine {
  /** Begins at 1. */
  readonly number: number
  readonly text: string
  /** The characters that end it: LF, CRLF or CR. Empty at the end of the file. */
  readonly end: string
}

/** A return at the end of a block may belong to a line feed in the next one. */
const LINE_END = /(\r\n|\n|\r(?!$))/

/**
 * Splits blocks of text into lines, in one list for each block. A line above `charsMax` may be
 * shortened, but stays above it. `readline` has no such limit, and drops the ends of lines.
 */
export async function* splitLines(
  blocks: AsyncIterable<string>,
  charsMax = Number.POSITIVE_INFINITY,
): AsyncGenerator<readonly TextLine[]> {
  let number = 0
  let rest = ''
  for await (const block of blocks) {
    const parts = (rest + block).split(LINE_END)
    rest = parts.pop() as string
    if (rest.length > charsMax + 2) rest = rest.slice(0, charsMax + 1) + rest.at(-1)
    const lines: TextLine[] = []
    for (let at = 0; at < parts.length; at += 2)
      lines.push({ number: ++number, text: parts[at] as string, end: parts[at + 1] as string })
    yield lines
  }
  const end = rest.endsWith('\r') ? '\r' : ''
  if (rest !== '')
    yield [{ number: number + 1, text: rest.slice(0, rest.length - end.length), end }]
}
