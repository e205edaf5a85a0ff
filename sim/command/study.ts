import { CommandError, type ExitCode } from '../../src/base/terminal/exit-code.ts'
import { alignColumns, renderTable } from '../../src/base/terminal/table.ts'
import type { Terminal } from '../../src/base/terminal/terminal.ts'
import type { Finding, Report, Table } from '../charts/report.ts'
import { nodeCount, type OwnCluster } from '../studies/forecast/own-cluster.ts'
import type { Study, StudyOptions, StudyProgress } from '../studies/study.ts'
import { withSizeWarning } from '../studies/supported-size.ts'
import { type CommandContext, commandLine } from './context.ts'
import { formatDuration } from './output/format-number.ts'
import { assertWritable, writeReportFiles } from './output/report-folder.ts'

/** Studies take less time than other commands, so a log gets their progress more often. */
const LOG_EVERY_MS = 10_000
const FORECAST_NODES_MIN = 2

/**
 * Runs a study and prints its result: for the user's `cluster`, or else for its own examples. With
 * `report` it also writes a report with charts.
 */
export async function runStudy(
  study: Study,
  { cluster, ...options }: StudyOptions & { readonly cluster: OwnCluster | undefined },
  { json, report: folder }: { readonly json: boolean; readonly report: string | undefined },
  context: CommandContext,
): Promise<ExitCode> {
  const { terminal, screen } = context
  if (folder !== undefined) await assertWritable(folder)
  const nodesMin = cluster === undefined ? study.nodesMin : FORECAST_NODES_MIN
  const nodes = options.nodesFrom ?? options.nodes ?? nodesMin
  if (nodes < nodesMin) {
    const message = `this study needs at least ${nodesMin} nodes, not ${nodes}`
    throw new CommandError(message, { exit: 'usage' })
  }
  const progress = progressTo(screen)
  const { title, lead, ...results } =
    (cluster && study.forecast?.run(cluster, options, progress)) ?? study.run(options, progress)
  const largest =
    cluster === undefined
      ? (options.nodes ?? study.defaultNodesMax ?? nodesMin)
      : nodeCount(cluster)
  const report: Report = {
    title,
    lead: withSizeWarning(lead, largest),
    command: commandLine(context),
    ...results,
  }
  screen.clear()
  if (json) terminal.print(JSON.stringify({ ...report, figures: undefined }))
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
    screen.show(share === 0 ? name : `${name}   ${formatDuration(leftMs)} left`, LOG_EVERY_MS)
  }
}

function reportLines(report: Report, terminal: Pick<Terminal, 'bold' | 'columns'>): string[] {
  const { title, lead, findings = [], facts, tables, method = [] } = report
  const paragraph = (text: string) => alignColumns([[text]], terminal.columns)
  const findingLines = ({ subject, text, code }: Finding, index: number) => [
    ...(subject === undefined && findings[index - 1]?.subject !== undefined ? [''] : []),
    ...paragraph(subject === undefined ? text : `${subject}: ${text}`),
    ...(code === undefined ? [] : [`    ${code}`]),
  ]
  const sections = [
    [terminal.bold(title), ...paragraph(lead)],
    findings.filter(({ isConclusion }) => !isConclusion).flatMap(findingLines),
    facts.map(({ label, value }) => `${label}: ${value}`),
    ...tables.map((table) => tableLines(table, terminal)),
    method.length === 0 ? [] : [terminal.bold('Method'), ...method.flatMap(paragraph)],
    findings.filter(({ isConclusion }) => isConclusion).flatMap(findingLines),
  ]
  return sections.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])).slice(1)
}

function tableLines(
  { title, columns, rows }: Table,
  terminal: Pick<Terminal, 'bold' | 'columns'>,
): string[] {
  const headings = columns.map(({ label }) => label)
  const text = (cell: string | number) =>
    typeof cell === 'number' ? cell.toLocaleString('en-US') : cell
  const cells = rows.map((row) => row.map(text))
  return [title, ...renderTable(headings, cells, terminal)]
}
