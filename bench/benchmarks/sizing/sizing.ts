import { cpuSeconds } from '../../harness/cpu-time.ts'
import {
  type Benchmark,
  createFigure,
  numberText,
  type Row,
  type RowResult,
  type Scale,
} from '../../results/row.ts'
import { measureNodeMemory, memoryTable } from './node-memory.ts'
import { measureThroughput, throughputTable } from './throughput.ts'

const CHECKS: Row = {
  name: 'sizing-checks',
  measures: 'processor time of POST /v1/check, own key; the table has all protocols',
  unit: 'µs',
  mark: 'sizing-checks',
}
const MEMORY: Row = {
  name: 'sizing-memory',
  measures: 'memory of each node of three with a million keys; the table has other numbers',
  unit: 'MB',
  mark: 'sizing-memory',
}

const MILLION = 1_000_000
const KEYS = [0, 100_000, MILLION]

/** What a cluster needs for a given load: two tables of docs/reference/benchmarks.md. */
export const sizing: Benchmark = {
  name: 'sizing',
  rows: [CHECKS, MEMORY],
  async measure(_stand, scale, wanted) {
    if (cpuSeconds(process.pid) === undefined) {
      return 'only Linux tells the processor time and memory of other processes'
    }
    return {
      ...(wanted(CHECKS) && { [CHECKS.name]: await checks(scale) }),
      ...(wanted(MEMORY) && { [MEMORY.name]: await memory() }),
    }
  },
}

async function checks(scale: Scale): Promise<RowResult> {
  const all = await measureThroughput(scale)
  const note = all.map(({ title, own }) => `${title}: ${numberText(own)}/s of a core`).join('; ')
  const [single] = all
  const figure = createFigure([1e6 / (single?.own ?? Number.NaN)], note)
  return { ...figure, table: throughputTable(all) }
}

async function memory(): Promise<RowResult> {
  const all = await measureNodeMemory(KEYS)
  const note = all
    .map(({ keys, megabytes }) => `${keys.toLocaleString('en')} keys: ${numberText(megabytes)} MB`)
    .join('; ')
  const million = all.find(({ keys }) => keys === MILLION)
  return { ...createFigure([million?.megabytes ?? Number.NaN], note), table: memoryTable(all) }
}
