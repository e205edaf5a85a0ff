import { createHash } from 'node:crypto'
import type { Terminal } from '../base/terminal/terminal.ts'
import { fittingKey } from '../sdk/client/keys.ts'

/** The key that the clients send for what an operator has typed. */
export function readTypedKey(key: string, terminal: Terminal): string {
  // Node replaces such bytes in arguments before a program can read them.
  if (key.includes('\ufffd')) {
    terminal.printError(
      'weir: --key may have bytes that are not UTF-8, which a command cannot read. For such a key, use the ~sha256: text that weir top or weir explain --path shows',
    )
  }
  if (key.trim() !== key && key.trim() !== '') {
    terminal.printError(
      `warning: --key ${JSON.stringify(key)} begins or ends with a space, so it is another key than ${JSON.stringify(key.trim())}`,
    )
  }
  // An empty key is rather an unset variable of the shell, so the node reports it.
  return key && sentKey(key)
}

/** Clients send the hash of a key that is too long. */
export function sentKey(key: string): string {
  return fittingKey(key, (text) => createHash('sha256').update(text).digest('hex'))
}
