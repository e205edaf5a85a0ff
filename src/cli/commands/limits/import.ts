import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { decodeBlocks } from '../../../base/documents/text-encoding.ts'
import { splitLines } from '../../../base/documents/text-lines.ts'
import { expandHome } from '../../../base/expand-home.ts'
import { countText } from '../../../base/terminal/count-text.ts'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import type { ImportProgress } from '../../../control/managed/imports/limit-import.ts'
import { type AdminCommandOptions, fieldErrorText } from '../../node-client.ts'
import { streamRequest } from '../../node-stream.ts'
import { type AboutChange, changeQuery, PATH } from './selection.ts'

export interface ImportOptions extends AdminCommandOptions, AboutChange {
  readonly skipInvalid?: boolean
}

const STANDARD_INPUT = '-'

interface Progress extends ImportProgress {
  readonly done?: boolean
  readonly error?: { readonly detail: string }
}

/**
 * `weir limits import`: sets the limits in a file. Validates all lines first, so that a file with an
 * error changes nothing. Standard input can be read only once, so its invalid lines are skipped.
 */
export async function importFile(
  { file, ...options }: ImportOptions & { readonly file: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const { dryRun = false, skipInvalid = false } = options
  const path = file === STANDARD_INPUT ? undefined : expandHome(file)
  const isValidatedFirst = path !== undefined && !skipInvalid && !dryRun
  if (isValidatedFirst) {
    const dryRunOptions = { ...options, dryRun: true }
    const { invalid } = await send('/import', await openFile(path), dryRunOptions, terminal)
    if (invalid > 0) {
      terminal.printError(
        `${countText(invalid, 'line is', 'lines are')} invalid, so nothing has changed: correct them, or use --skip-invalid`,
      )
      return 'rejected'
    }
  }
  const content = path === undefined ? process.stdin : await openFile(path)
  const progress = await send('/import', content, options, terminal, !isValidatedFirst)
  if (options.output === 'json') terminal.print(JSON.stringify(progress))
  else {
    const { stored, unchanged, invalid, expired = 0 } = progress
    const verb = dryRun ? 'would be set' : 'are set'
    terminal.print(
      `${stored} limits ${verb}, ${unchanged} were set already, ${invalid} are invalid`,
    )
    if (expired > 0) {
      terminal.print(
        countText(expired, 'limit has expired and does', 'limits have expired and do') +
          ' not apply',
      )
    }
    printAdvice(progress, dryRun, terminal)
  }
  return progress.invalid > 0 ? 'rejected' : 'ok'
}

function undoAdvice({ import: name }: Progress): string {
  return `to undo this: weir limits undo --import ${name}`
}

function printAdvice(progress: Progress, isDryRun: boolean, terminal: Terminal): void {
  const { stored, unreplicated } = progress
  if (!isDryRun && stored > 0) terminal.print(undoAdvice(progress))
  if (unreplicated === 0) return
  terminal.printError(
    `${unreplicated} of them are only on this node yet, and would be lost together with it`,
  )
}

/** `weir limits undo --import`: restores all limits as they were before an import. */
export async function undoImport(
  name: string,
  options: ImportOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const path = `/import/${encodeURIComponent(name)}/undo`
  const progress = await send(path, Readable.from([]), options, terminal)
  if (options.output === 'json') {
    terminal.print(JSON.stringify(progress))
    return 'ok'
  }
  const { dryRun = false } = options
  const verb = dryRun ? 'would be' : 'are'
  terminal.print(`${progress.stored} limits ${verb} as they were before the import`)
  printAdvice(progress, dryRun, terminal)
  return 'ok'
}

async function openFile(path: string): Promise<Readable> {
  try {
    if ((await stat(path)).isFile()) return createReadStream(path)
  } catch (cause) {
    throw new CommandError(`${path}: cannot be read`, { cause, exit: 'configuration' })
  }
  throw new CommandError(`${path}: is not a file`, { exit: 'configuration' })
}

/**
 * Prints the errors while the file is sent. Returns the result of a complete import. `path`: below
 * that of all limits.
 */
async function send(
  path: string,
  content: Readable,
  options: ImportOptions,
  terminal: Terminal,
  printsWarnings = true,
): Promise<Progress> {
  const { admin } = options
  // `weir limits undo` has this option, but the routes of imports do not.
  const query = changeQuery({ ...options, waitAll: false })
  let last: Progress = { lines: 0, stored: 0, unchanged: 0, invalid: 0, unreplicated: 0 }
  const readProgress = async (body: Readable) => {
    for await (const lines of splitLines(decodeBlocks(body))) {
      for (const { text } of lines) {
        const event = JSON.parse(text) as Progress | LineProblems
        if ('lines' in event) last = event
        else printProblems(event, terminal, printsWarnings)
      }
    }
  }
  try {
    await streamRequest(admin, { path: `${PATH}${path}${query}`, content }, options, readProgress)
  } catch (error) {
    const isInterrupted = error instanceof CommandError && error.exit === 'unreachable'
    throw isInterrupted ? interruptedError(error, last) : error
  }
  if (last.done) return last
  const { detail } = last.error ?? { detail: 'the node has stopped' }
  throw interruptedError(new CommandError(detail, { exit: 'rejected' }), last)
}

interface LineProblems {
  readonly line: number
  readonly errors: readonly unknown[]
  readonly warnings?: readonly string[]
}

function printProblems(
  { line, errors, warnings = [] }: LineProblems,
  terminal: Terminal,
  printsWarnings: boolean,
): void {
  for (const error of errors) terminal.printError(`line ${line}: ${fieldErrorText(error)}`)
  if (!printsWarnings) return
  for (const warning of warnings) terminal.printError(`line ${line}: warning: ${warning}`)
}

/** Says what is stored already, as far as it is known. */
function interruptedError({ message, exit }: CommandError, progress: Progress): CommandError {
  const { stored, import: name } = progress
  const again = 'run the same command again, also with another node'
  const lines =
    stored === 0 || name === undefined
      ? [message, again]
      : [
          message,
          `${stored} limits are stored already: to store the others, ${again}`,
          undoAdvice(progress),
        ]
  return new CommandError(lines, { exit })
}
