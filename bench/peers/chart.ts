import { labelledScatter } from '../../sim/charts/labelled-scatter.ts'
import { renderChart } from '../../sim/report/write-report.ts'
import { median } from '../results/interleave.ts'
import { type CompetitorResult, speedRatio } from './table.ts'
import { weir } from './weir.ts'

/** Speed of single checks against accuracy: right is fast, and a height of 1 is exact. */
export function renderComparisonChart(findings: readonly CompetitorResult[]): Promise<string> {
  const base = findings[0]?.speeds[0]
  const points = findings.flatMap(({ peer, speeds, accuracy }) =>
    accuracy === undefined || base === undefined
      ? []
      : speeds.map((speed) => ({
          name: speed.title,
          x: speedRatio(speed, base),
          y: median(accuracy.three.map((share) => share.all)),
          highlight: peer === weir,
        })),
  )
  const spec = labelledScatter({
    points,
    x: { title: 'checks/s of a core ÷ Weir with own keys', scale: 'log' },
    y: { title: 'accepted ÷ limit, three instances' },
  })
  return renderChart(spec, 'Ways to limit a fleet: speed and accuracy')
}
