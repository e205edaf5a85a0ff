import { median, ratios, ratioText } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import { targetCells } from '../../results/report.ts'
import { countText, numberText } from '../../results/row.ts'
import type { Comparison, ComparisonScale } from '../comparison.ts'
import {
  CALLS_PER_SECOND,
  type GatewayFinding,
  KEYS,
  LIMIT,
  measureGateways,
  TIMES_THE_LIMIT,
  warmUpCallsOf,
} from './measure.ts'

export const gateways: Comparison = {
  name: 'gateway',
  subject: 'rate limit services for Envoy',
  async measure(scale) {
    const findings = await measureGateways(scale)
    if (typeof findings === 'string') return findings
    const details = [...killTable(findings), '', ...targetsTable(findings)]
    return { findings, about: aboutGateways(scale), table: gatewayTable(findings), details }
  },
}

/** Renders a Markdown table. Ratios are relative to the last row with as many instances. */
export function gatewayTable(findings: readonly GatewayFinding[]): string[] {
  const rows = findings.map((finding) => {
    const { title, instances, cpuUs, p50Us, p99Us } = finding
    const base = findings.findLast((one) => one.instances === instances) ?? finding
    const us = countText(median(cpuUs))
    return [
      ...[`${instances}`, title, base === finding ? us : `${us} ${ratioText(cpuUs, base.cpuUs)}`],
      ...[p50Us, p99Us].map((values) => numberText(median(values) / 1_000)),
      failedPercent(finding).toFixed(2),
    ]
  })
  const head = ['instances', 'service', 'processor time, µs', 'p50, ms', 'p99, ms']
  return markdownTable([...head, 'late or failed, %'], rows, 2)
}

function failedPercent({ failed, calls }: GatewayFinding): number {
  return (100 * failed) / calls
}

export function killTable(findings: readonly GatewayFinding[]): string[] {
  const rows = findings.flatMap(({ title, kill }) => {
    if (kill === undefined) return []
    const { before, around } = kill
    const shares = [before.passed.toFixed(2), around.passed.toFixed(2)]
    return [[title, ...shares, countText(before.failed), countText(around.failed)]]
  })
  const head = ['three instances', 'passed ÷ limit', 'with a kill', 'late or failed calls']
  return markdownTable([...head, 'with a kill'], rows)
}

/** Compares the last two findings: three instances of Weir, and of the other service. */
export function targetsTable(findings: readonly GatewayFinding[]): string[] {
  const [weir, other] = findings.slice(-2) as [GatewayFinding, GatewayFinding]
  const cpuRatio = median(ratios(weir.cpuUs, other.cpuUs))
  const morePercent = failedPercent(weir) - failedPercent(other)
  return markdownTable(
    ['three instances', 'value', 'target', 'verdict'],
    [
      ['processor time, Weir ÷ the other', ...targetCells(cpuRatio, { atMost: 1.3 })],
      ['% late or failed, Weir minus the other', ...targetCells(morePercent, { atMost: 0 })],
    ],
  )
}

/** Describes the load of the measurement. */
function aboutGateways(scale: ComparisonScale): string {
  const { rounds, roundMs, durationMs } = scale
  return [
    `Medians of ${rounds} interleaved rounds of ${roundMs / 1_000} s with ${countText(CALLS_PER_SECOND.single)} calls/s, or ${CALLS_PER_SECOND.cluster} for three instances, after ${countText(warmUpCallsOf(scale))} calls to each instance.`,
    `Kill: a limit of ${LIMIT.requests}/s for each of ${KEYS} keys, and ${TIMES_THE_LIMIT} times as many calls for ${durationMs / 1_000} s; one run.`,
  ].join('\n')
}
