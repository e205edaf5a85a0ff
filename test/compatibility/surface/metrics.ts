import { program } from './product.ts'

const RULES = { rules: [{ name: 'r', limits: [{ rate: '5/s' }] }] }

/** Prints the metrics of a new node. All series with known labels exist from the start. */
const PROGRAM = `
  import { createNode } from 'weir'
  const node = await createNode({ name: 'weir', rules: ${JSON.stringify(RULES)} })
  const { body } = await node.admin.inject('/metrics')
  console.log(body)
  await node.close()`

/** Lists each metric with its type, its labels and their values. */
export async function metrics(): Promise<string[]> {
  const text = await program(PROGRAM)
  const types = Array.from(text.matchAll(/^# TYPE (\w+) (\w+)$/gm), ([, name = '', type]) => {
    const samples = text.matchAll(new RegExp(`^${name}(?:_bucket)?\\{(.*)\\} `, 'gm'))
    return { name, type, labels: labelsOf(Array.from(samples, ([, labels = '']) => labels)) }
  })
  return types
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, type, labels }) => [`${name} ${type}`, ...labels])
}

function labelsOf(samples: readonly string[]): string[] {
  const valuesOf = new Map<string, Set<string>>()
  for (const sample of samples) {
    for (const [, label = '', value = ''] of sample.matchAll(/(\w+)="([^"]*)"/g)) {
      valuesOf.set(label, (valuesOf.get(label) ?? new Set()).add(value))
    }
  }
  const labels = [...valuesOf.keys()].sort()
  return labels.map((label) => `  {${label}} ${[...(valuesOf.get(label) ?? [])].join(' ')}`)
}
