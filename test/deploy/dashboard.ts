import { readRepositoryFile } from './read-file.ts'

interface Panel {
  readonly title: string
  readonly fieldConfig?: { readonly defaults: { readonly noValue?: string } }
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[]
  /** Those of a collapsed row. */
  readonly panels?: readonly Panel[]
}

const dashboard = JSON.parse(readRepositoryFile('deploy/grafana/dashboards/weir.json'))
export const panels = (dashboard.panels as Panel[]).flatMap((panel) => [
  panel,
  ...(panel.panels ?? []),
])
const marks = (dashboard.annotations.list as { name: string; expr: string }[]).map(
  ({ name: title, expr }) => ({ title, expr, legendFormat: '' }),
)
export const queries = [
  ...marks,
  ...panels.flatMap(({ title, targets = [] }) => targets.map((target) => ({ title, ...target }))),
]
