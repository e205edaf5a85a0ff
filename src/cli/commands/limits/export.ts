import { once } from 'node:events'
import { createWriteStream } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { expandHome } from '../../expand-home.ts'
import type { AccessOptions } from '../../node-client.ts'
import { streamRequest } from '../../node-stream.ts'
import { PATH } from './selection.ts'

interface ExportOptions extends AccessOptions {
  readonly admin: string
  readonly format: 'ndjson' | 'csv'
  readonly out?: string
}

/** `weir limits export`: prints all limits that are set at run time, or writes them to a file. */
export async function exportFile(
  { admin, format, out, ...access }: ExportOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const path = `${PATH}/export?format=${format}`
  await streamRequest(admin, { path }, access, (body) => {
    return out === undefined ? printAll(body, terminal) : writeFile(body, expandHome(out))
  })
  return 'ok'
}

async function printAll(content: Readable, terminal: Terminal): Promise<void> {
  // A character can be in two chunks, and `setEncoding` of these bodies has no effect.
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
  for await (const chunk of content) {
    terminal.printFile(decoder.decode(chunk, { stream: true }))
    if (process.stdout.writableNeedDrain && !(await isDrained())) return
  }
}

/** False if the reader has closed the pipe, as `head` does after enough lines. */
function isDrained(): Promise<boolean> {
  return once(process.stdout, 'drain').then(
    () => true,
    () => false,
  )
}

/** The file has its name only when it is complete. */
async function writeFile(content: Readable, path: string): Promise<void> {
  const partial = `${path}.part`
  try {
    await pipeline(content, createWriteStream(partial, { mode: 0o600 }))
    await rename(partial, path)
  } catch (cause) {
    await rm(partial, { force: true })
    throw new CommandError(`${path}: cannot be written`, { cause, exit: 'failure' })
  }
}
