import { closeSync, fstatSync } from 'node:fs'
import { isatty } from 'node:tty'

const STANDARD_STREAMS = [0, 1, 2]

/**
 * At its end, Node restores the settings of the terminal, and aborts if that has been closed. Without
 * these streams it ends normally.
 */
export function tolerateClosedTerminal(): void {
  process.on('exit', () => {
    for (const stream of STANDARD_STREAMS) if (isClosedTerminal(stream)) closeSync(stream)
  })
}

/** Also true for `/dev/null`, which nobody needs any more. */
function isClosedTerminal(stream: number): boolean {
  try {
    return fstatSync(stream).isCharacterDevice() && !isatty(stream)
  } catch {
    return false
  }
}
