/** The sum of all series of a metric, or of those with a label such as `rule="a"`. NaN if none. */
export function metricOf(exposition: string, name: string, label = ''): number {
  const series = exposition.matchAll(new RegExp(`^${name}(\\{.*\\})? (\\S+)$`, 'gm'))
  const values = [...series]
    .filter(([, labels = '']) => labels.includes(label))
    .map(([, , value]) => Number(value))
  return values.length === 0 ? Number.NaN : values.reduce((sum, value) => sum + value)
}

/** The same from the listener at `url`. */
export async function readMetric(url: string, name: string, label?: string): Promise<number> {
  return metricOf(await (await fetch(`${url}/metrics`)).text(), name, label)
}
