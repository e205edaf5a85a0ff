import { barChart } from '../../../sim/charts/bar-chart.ts'
import { labelledScatter } from '../../../sim/charts/labelled-scatter.ts'
import { lineChart } from '../../../sim/charts/line-chart.ts'
import type { Figure } from '../../../sim/charts/report.ts'

// One figure of each kind, with invented but plausible data.

const rising = (perS: number) => {
  return Array.from({ length: 400 }, (_, index) => ({ x: index / 20, y: (perS * index) / 20 }))
}
const bySize = (y: (nodes: number) => number) => [3, 10, 100, 1000].map((x) => ({ x, y: y(x) }))

export const sampleFigures: readonly Figure[] = [
  {
    id: 'admissions',
    title: 'Admitted in a split',
    caption: 'Both policies stay below their bounds.',
    spec: lineChart({
      x: { title: 'time, s' },
      y: { title: 'admitted so far, tokens' },
      series: [
        { name: 'share', points: rising(100), formula: rising(120) },
        { name: 'fair', points: rising(110) },
      ],
      periods: [{ name: 'split 2 / 1', from: 4, to: 12 }],
    }),
  },
  {
    id: 'bytes',
    title: 'Bytes per node',
    caption: 'They stop growing.',
    spec: lineChart({
      x: { title: 'nodes', scale: 'log' },
      y: { title: 'bytes per second and node', scale: 'log' },
      series: [{ name: 'sent', points: bySize((nodes) => 16_000 * (1 - 1 / nodes)) }],
    }),
  },
  {
    id: 'bounds',
    title: 'Worst overshoot beside its bound',
    caption: 'A bar ends before its mark.',
    spec: barChart(
      [
        { name: 'steady, 10× the limit', value: 0, bound: 0 },
        { name: 'owner killed', value: 49.8, bound: 51 },
        { name: 'planted defect', value: 12_345, bound: 183 },
        { name: 'without a bound', value: 7 },
      ],
      { title: 'overshoot, tokens', scale: 'log' },
    ),
  },
  {
    id: 'architectures',
    title: 'Architectures',
    caption: 'Up and left is better.',
    spec: labelledScatter({
      points: [
        { name: 'Weir', x: 0.9, y: 0.995, highlight: true },
        { name: 'central Redis', x: 2.4, y: 1 },
        { name: 'local split', x: 0.05, y: 0.62 },
      ],
      x: { title: '99th percentile of latency, ms', scale: 'log' },
      y: { title: 'accuracy', format: 'percent' },
    }),
  },
]
