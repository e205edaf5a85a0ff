import { constants } from 'node:fs'
import { access, mkdir } from 'node:fs/promises'
import { CommandError } from '../../../src/base/terminal/exit-code.ts'
import type { Terminal } from '../../../src/base/terminal/terminal.ts'
import type { Report } from '../../charts/report.ts'
import { writeErrorText } from '../../report/write-error.ts'

/**
 * Creates the folder, so that errors appear before the runs start.
 *
 * @throws CommandError
 */
export async function assertWritable(folder: string): Promise<void> {
  try {
    await mkdir(folder, { recursive: true })
    await access(folder, constants.W_OK)
  } catch (cause) {
    throw new CommandError(writeErrorText(folder, cause), { exit: 'configuration', cause })
  }
}

/** Writes a report with its charts and prints the path of its page. */
export async function writeReportFiles(
  report: Report,
  folder: string,
  terminal: Pick<Terminal, 'printError'>,
): Promise<void> {
  const { writeReport } = await import('../../report/write-report.ts')
  const { paths, hint } = await writeReport(report, folder)
  terminal.printError(`report: ${paths[0]}`)
  if (hint !== undefined) terminal.printError(hint)
}
