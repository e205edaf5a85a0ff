import { markdownTable } from '../../results/markdown-table.ts'
import { numberText } from '../../results/row.ts'
import { coresOf, type Phase } from './day.ts'

const COLUMNS: Readonly<Record<string, (phase: Phase) => number | string>> = {
  pods: (phase) => phase.pods,
  seconds: (phase) => phase.seconds,
  'checks/s': (phase) => phase.checks / phase.seconds,
  'failed, %': (phase) => phase.failedPercent,
  'honest refused, %': (phase) => phase.refusedPercent.honest,
  'usual refused, %': (phase) => phase.refusedPercent.usual,
  'sticky refused, %': (phase) => phase.refusedPercent.sticky,
  'waited, %': (phase) => phase.waitedPercent,
  cores: coresOf,
  'machine busy, %': (phase) => phase.busyPercent,
  'machine full, % of the time': (phase) => phase.fullPercent,
  'wrong quotas': (phase) => `${phase.wrongQuotas} of ${phase.quotas}`,
  'most tokens lost': (phase) => phase.lostTokensMax,
  'largest pod, MB': (phase) => phase.podMegabytes,
  'log lines': (phase) => phase.logLines,
}
const NAME_WIDTH = 10

export const TABLE_HEAD = markdownTable(
  ['phase'.padEnd(NAME_WIDTH), ...Object.keys(COLUMNS)],
  [],
).join('\n')

function cellText(value: number | string): string {
  if (typeof value === 'string') return value
  return Number.isNaN(value) ? '-' : numberText(value)
}

/** A row below `TABLE_HEAD`. Each cell is as wide as its title, so rows can be printed one by one. */
export function tableRow(name: string, phase: Phase): string {
  const cells = Object.entries(COLUMNS).map(([title, read]) =>
    cellText(read(phase)).padStart(title.length),
  )
  return `| ${[name.padEnd(NAME_WIDTH), ...cells].join(' | ')} |`
}
