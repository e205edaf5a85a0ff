import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { expandHome } from '../../base/expand-home.ts'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'

const KEY_BYTES = 32

/** Creates a key in the file format of private networks in libp2p: version, encoding, key. */
export function preSharedKeyText(): string {
  return `/key/swarm/psk/1.0.0/\n/base16/\n${randomBytes(KEY_BYTES).toString('hex')}\n`
}

/**
 * Writes a new key to a file that only its owner can read. Never replaces a file, because its key
 * may be in use.
 */
export async function writePreSharedKey(path: string): Promise<void> {
  try {
    await writeFile(path, preSharedKeyText(), { flag: 'wx', mode: 0o600 })
  } catch (cause) {
    const exists = cause instanceof Error && 'code' in cause && cause.code === 'EEXIST'
    const reason = exists
      ? 'already exists, and existing keys are never overwritten: choose another name'
      : `cannot be written: ${cause instanceof Error ? cause.message : cause}`
    throw new CommandError(`${path} ${reason}`, { cause, exit: 'configuration' })
  }
}

export async function keygen(
  { out }: { readonly out?: string },
  terminal: Terminal,
): Promise<ExitCode> {
  if (out === undefined) {
    terminal.print(...preSharedKeyText().trimEnd().split('\n'))
    return 'ok'
  }
  const file = expandHome(out)
  await writePreSharedKey(file)
  terminal.printError(`${file} created: copy it to every node and pass it as --secret-file`)
  return 'ok'
}
