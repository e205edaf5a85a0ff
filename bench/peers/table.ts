import { median, ratios } from '../results/interleave.ts'
import { markdownTable } from '../results/markdown-table.ts'
import { countText, millisecondsText } from '../results/row.ts'
import type { AcceptedShare, Accuracy } from './accuracy.ts'
import type { Competitor } from './competitor.ts'
import type { Speed } from './speed.ts'

/** Everything that was found out about a peer, or why nothing was. */
export interface CompetitorResult {
  readonly peer: Competitor
  /** One for each way to ask it. */
  readonly speeds: readonly Speed[]
  readonly accuracy: Accuracy | undefined
  readonly skipped: string | undefined
}

const HEAD = [
  'limiter',
  'checks/s of a core ÷ first row',
  'p50',
  'p99',
  'accepted ÷ limit: 1 instance',
  '3 instances',
  'after a kill',
  'failed answers',
]

/** As Markdown, which people read as well. Ratios are to the first way to ask the first peer. */
export function tableOf(findings: readonly CompetitorResult[]): string[] {
  const base = findings[0]?.speeds[0]
  const rows = findings.flatMap((finding) => rowsOf(finding, base))
  return markdownTable(HEAD, rows)
}

const EMPTY = HEAD.slice(1).map(() => '-')

function rowsOf({ peer, speeds, accuracy, skipped }: CompetitorResult, base: Speed | undefined) {
  if (skipped !== undefined) return [[`${peer.title} (skipped: ${skipped})`, ...EMPTY]]
  return speeds.map((speed, way) => [
    speed.title,
    ...speedCells(speed, base),
    ...accuracyCells(way === 0 ? accuracy : undefined),
  ])
}

/** Only ratios are shown: the tables for sizing have the checks per second of a node. */
export function speedRatio(speed: Speed, base: Speed): number {
  return median(ratios(speed.all, base.all))
}

function speedCells(speed: Speed, base: Speed | undefined): string[] {
  return [
    speed.isCpuKnown && base !== undefined ? speedRatio(speed, base).toFixed(2) : 'unknown',
    millisecondsText(median(speed.p50Us)),
    millisecondsText(median(speed.p99Us)),
  ]
}

function accuracyCells(accuracy: Accuracy | undefined): string[] {
  if (accuracy === undefined) return ['', '', '', '']
  const { one, three, killed, killedWhat } = accuracy
  return [
    shareText(one),
    shareText(three),
    `${shareText(killed)} (${killedWhat})`,
    failedText([...one, ...three], killed),
  ]
}

/** A key that had so much more than the limit is worth telling. */
const LARGEST_ABOVE = 0.05

function shareText(shares: readonly AcceptedShare[]): string {
  const all = median(shares.map((share) => share.all))
  const largest = Math.max(...shares.map((share) => share.largest))
  const text = all.toFixed(2)
  return largest - all < LARGEST_ABOVE ? text : `${text}, a key ${largest.toFixed(2)}`
}

/** The most of all turns: after the kill, and before one if there were any. */
function failedText(calm: readonly AcceptedShare[], killed: readonly AcceptedShare[]): string {
  const most = (shares: readonly AcceptedShare[]) => Math.max(...shares.map(({ failed }) => failed))
  const before = most(calm)
  return `${countText(most(killed))}${before === 0 ? '' : `, ${countText(before)} without a kill`}`
}
