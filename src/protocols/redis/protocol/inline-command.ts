/**
 * Splits a command that was typed into a terminal, like Redis: words are between spaces, and can
 * end with a part in quotes. Undefined if a quote has no partner. One character is one byte.
 */
export function splitLine(line: string): string[] | undefined {
  const words: string[] = []
  // Stops at the first mistake: a search for further words would take the square of the length.
  const pattern = new RegExp(WORD, 'sy')
  while (pattern.lastIndex < line.length) {
    const match = pattern.exec(line)
    if (match === null) return undefined
    const [, plain, double, single] = match
    if (plain === undefined) continue
    const quoted = double?.replace(ESCAPED, decodeEscape) ?? single?.replaceAll("\\'", "'") ?? ''
    words.push(plain + quoted)
  }
  return words
}

/** Spaces, or a word up to the next space. */
const WORD =
  /[ \t\r]+|([^ \t\r"']*)(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\'|\\(?!'))*)')?(?=[ \t\r]|$)/

/** An escape in double quotes: a byte in hexadecimal, or one character. */
const ESCAPED = /\\(?:x([\da-fA-F]{2})|(.))/gs
const CONTROLS = new Map([
  ['n', '\n'],
  ['r', '\r'],
  ['t', '\t'],
  ['b', '\b'],
  ['a', '\x07'],
])

function decodeEscape(_escape: string, hex: string | undefined, character: string): string {
  if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16))
  return CONTROLS.get(character) ?? character
}

/** The command as programs send it. One character is one byte. */
export function encodeCommand(words: readonly string[]): Buffer {
  const encoded = words.map((word) => `$${word.length}\r\n${word}\r\n`)
  return Buffer.from(`*${words.length}\r\n${encoded.join('')}`, 'latin1')
}
