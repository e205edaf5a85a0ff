import { CommandError, type ExitCode } from '../../src/base/terminal/exit-code.ts'
import { renderTable } from '../../src/base/terminal/table.ts'
import type { Terminal } from '../../src/base/terminal/terminal.ts'
import type { Report, Table } from '../charts/report.ts'
import type { Study, StudyOptions, StudyProgress } from '../studies/study.ts'
import { type CommandContext, commandLine } from './context.ts'
import { formatDuration } from './output/format-number.ts'
import { assertWritable, writeReportFiles } from './output/report-folder.ts'

/** Runs a study and prints its numbers. With `report` it also writes a report with charts. */
export async function runStudy(
  study: Study,
  options: StudyOptions,
  { json, report: folder }: { readonly json: boolean; readonly report: string | undefined },
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal, screen } = context
  if (folder !== undefined) await assertWritable(folder)
  const { nodes = study.nodesMin } = options
  if (nodes < study.nodesMin) {
    const message = `this study needs at least ${study.nodesMin} nodes, not ${nodes}`
    throw new CommandError(message, { exit: 'usage' })
  }
  const { title, lead, ...results } = study.run(options, progressTo(screen))
  const report: Report = { title, lead, command: commandLine(context), ...results }
  screen.clear()
  if (json) terminal.print(JSON.stringify(withoutFigures(report)))
  else for (const line of reportLines(report, terminal)) terminal.print(line)
  if (folder !== undefined) await writeReportFiles(report, folder, terminal)
  return 'ok'
}

/** The name of the current step and the time left. */
function progressTo(screen: CommandContext['screen']): StudyProgress {
  const startMs = performance.now()
  return (name, share) => {
    const elapsedMs = performance.now() - startMs
    const leftMs = (elapsedMs / share) * (1 - share)
    screen.show(share === 0 ? name : `${name}   ${formatDuration(leftMs)} left`)
  }
}

function withoutFigures({ title, lead, command, facts, tables }: Report) {
  return { title, lead, command, facts, tables }
}

function reportLines(report: Report, terminal: Pick<Terminal, 'bold' | 'columns'>): string[] {
  const { title, lead, facts, tables } = report
  return [
    terminal.bold(title),
    lead,
    '',
    ...facts.map(({ label, value }) => `${label}: ${value}`),
    ...tables.flatMap((table) => ['', ...tableLines(table, terminal)]),
  ]
}

function tableLines(
  { title, columns, rows }: Table,
  terminal: Pick<Terminal, 'bold' | 'columns'>,
): string[] {
  const heading = columns.map(({ label }) => label)
  const text = (cell: string | number) =>
    typeof cell === 'number' ? cell.toLocaleString('en-US') : cell
  const cells = rows.map((row) => row.map(text))
  return [title, ...renderTable(heading, cells, terminal)]
}
