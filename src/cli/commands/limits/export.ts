import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { replaceFile } from '../../../base/data-file.ts'
import { expandHome } from '../../../base/expand-home.ts'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import type { AccessOptions } from '../../node-client.ts'
import { streamRequest } from '../../node-stream.ts'
import { hasGrants } from './grants.ts'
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
  const lacksGrants = await hasGrants(admin, access)
  await streamRequest(admin, { path }, access, (body) => {
    return out === undefined ? printAll(body, terminal) : save(body, expandHome(out))
  })
  if (lacksGrants)
    terminal.printError(
      'warning: an export has no grants: "weir limits grants" lists them, and "weir backup" saves them',
    )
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
async function save(content: Readable, path: string): Promise<void> {
  // The stream can fail while nothing reads it, which would end the process. Reading throws, too.
  content.on('error', () => undefined)
  try {
    await replaceFile(path, (handle) => writeFile(handle, content), { suffix: '.part' })
  } catch (cause) {
    throw new CommandError(`${path}: cannot be written`, { cause, exit: 'failure' })
  }
}
