import { median, ratioText } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import { millisecondsText } from '../../results/row.ts'
import type { Comparison, ComparisonScale } from '../comparison.ts'
import {
  CALLS_PER_SECOND,
  type GatewayFinding,
  KEYS,
  LIMIT,
  measureGateways,
  type PassedShare,
  TIMES_THE_LIMIT,
} from './measure.ts'

export const gateways: Comparison = {
  name: 'gateway',
  subject: 'rate limit services for Envoy',
  async measure(scale) {
    const findings = await measureGateways(scale)
    if (typeof findings === 'string') return findings
    return { findings, about: aboutGateways(scale), table: gatewayTable(findings) }
  },
}

const HEAD = [
  'service',
  'processor time of a call',
  'p50',
  'p99',
  'passed ÷ limit',
  'after a kill',
  'failed calls',
]

/** Renders a Markdown table. Ratios are relative to the last row with as many instances. */
export function gatewayTable(findings: readonly GatewayFinding[]): string[] {
  const rows = findings.map((finding) => {
    const base = findings.findLast(({ instances }) => instances === finding.instances)
    return [...costCells(finding, base), ...killCells(finding)]
  })
  return markdownTable(HEAD, rows)
}

function costCells(finding: GatewayFinding, base = finding): string[] {
  const { title, instances, calls, failed } = finding
  const cell = (figure: 'cpuUs' | 'p50Us' | 'p99Us', text: (us: number) => string) =>
    `${text(median(finding[figure]))} ${ratioText(finding[figure], base[figure])}`
  const lost = failed === 0 ? '' : `; ${failed} of ${calls.toLocaleString('en')} calls failed`
  return [
    `${title}${instances === 1 ? '' : `, ${instances} instances`}${lost}`,
    cell('cpuUs', (us) => `${Math.round(us)} µs`),
    cell('p50Us', millisecondsText),
    cell('p99Us', millisecondsText),
  ]
}

function killCells({ kills }: GatewayFinding): string[] {
  if (kills === undefined) return ['', '', '']
  const passed = (shares: readonly PassedShare[]) =>
    median(shares.map((share) => share.passed)).toFixed(2)
  const failed = (shares: readonly PassedShare[]) =>
    Math.max(...shares.map((share) => share.failed)).toLocaleString('en')
  const before = kills.map((kill) => kill.before)
  const around = kills.map((kill) => kill.around)
  return [passed(before), passed(around), `${failed(around)}, ${failed(before)} without a kill`]
}

/** Describes the load of the measurement. */
function aboutGateways({ rounds, roundMs, times, durationMs }: ComparisonScale): string {
  return [
    `medians of ${rounds} interleaved rounds of ${roundMs / 1_000} s with ${CALLS_PER_SECOND.single.toLocaleString('en')} calls/s, or ${CALLS_PER_SECOND.cluster} for three instances, which share a core.`,
    `Kill: a limit of ${LIMIT.requests}/s for each of ${KEYS} keys, and ${TIMES_THE_LIMIT} times as many calls for ${durationMs / 1_000} s; ${times === 1 ? 'one run' : `medians of ${times} runs, and the highest number of failed calls`}.`,
  ].join('\n')
}
