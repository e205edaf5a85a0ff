import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { writePreSharedKey } from '../../src/cli/commands/keygen.ts'
import { postCheck, startCluster } from '../harness/cluster.ts'
import { cpuSeconds } from '../harness/cpu-time.ts'
import { megabytesOf } from '../harness/process-memory.ts'
import { type ServedNode, TestBed } from '../harness/test-bed.ts'
import { WEIR_COMMAND } from '../harness/weir-process.ts'
import { keyText, RULE } from '../load/workload.ts'
import { markdownTable } from '../results/markdown-table.ts'
import { type Benchmark, countText, createFigure, numberText, type Row } from '../results/row.ts'
import { fill, keyCount } from './sizing/node-memory.ts'

const ROW: Row = {
  name: 'backups',
  measures: 'weir restore of a million keys into three nodes; the table has weir backup, too',
  unit: 'ms',
  mark: 'backups',
}

const QUOTA = 1_000
const RULES = `version: 1
rules:
  - { name: ${RULE}, limits: [{ rate: ${QUOTA}/month }] }
  - { name: probe, limits: [{ rate: 1000/s }] }
`
const SIZES = [
  { keys: 100_000, limits: 0 },
  { keys: 1_000_000, limits: 0 },
  { keys: 100_000, limits: 100_000 },
]
const PLACES = ['both', 'both', 'both'] as const
const PROBE_PAUSE_MS = 20
const SETTLE_MS = 1_000
const SETTLE_ROUNDS_MAX = 120
/** Makes the command print what it has used, as its last line. */
const REPORT_USAGE = `data:text/javascript,import{writeSync}from"node:fs";process.on("exit",()=>writeSync(1,JSON.stringify(process.resourceUsage())))`

type Size = (typeof SIZES)[number]

/** One run of a command. The figures of nodes are those of the busiest one. */
interface Run {
  readonly wallMs: number
  readonly commandSeconds: number
  readonly commandMegabytes: number
  readonly nodeSeconds: number
  readonly nodeMegabytes: readonly [before: number, peak: number]
  readonly checkP99Ms: number
}

/** Time and memory of both commands: the table of bench/COMPARISONS.md. */
export const backups: Benchmark = {
  name: 'backups',
  rows: [ROW],
  async measure() {
    if (cpuSeconds(process.pid) === undefined)
      return 'only Linux tells the processor time and memory of other processes'
    const all = []
    for (const size of SIZES)
      all.push({ size, ...(await TestBed.with((one) => measure(one, size))) })
    const rows = all.flatMap(({ size, megabytes, backup, restore }) => {
      const limits = size.limits > 0 ? ', each with its own limits' : ''
      const keys = `${countText(size.keys)}${limits}: ${numberText(megabytes)} MB`
      return [
        [keys, 'backup', ...cellsOf(backup)],
        ['', 'restore', ...cellsOf(restore)],
      ]
    })
    const note = rows.map((row) => row.join(' | ').trim()).join('\n')
    const figure = createFigure([all[1]?.restore.wallMs ?? Number.NaN], note)
    return { [ROW.name]: { ...figure, table: markdownTable(HEAD, rows, 2) } }
  },
}

const HEAD = [
  'keys and file',
  'command',
  'time',
  'command: processor',
  'command: memory',
  'node: processor',
  'node: memory before, peak',
  'checks: p99',
]

function cellsOf(run: Run): string[] {
  const seconds = (value: number) => `${value.toFixed(1)} s`
  return [
    seconds(run.wallMs / 1_000),
    seconds(run.commandSeconds),
    `${countText(run.commandMegabytes)} MB`,
    seconds(run.nodeSeconds),
    `${run.nodeMegabytes.map(countText).join(', ')} MB`,
    `${countText(run.checkP99Ms)} ms`,
  ]
}

async function measure(stand: TestBed, { keys, limits }: Size) {
  const [secret, file] = [join(stand.folder, 'secret.key'), join(stand.folder, 'counts.backup')]
  await writePreSharedKey(secret)
  const rules = stand.write('backups.yaml', RULES)
  const flags = ['--rules', rules, '--secret-file', secret, '--keys-max', '2000000']
  const lost = await startCluster(stand, PLACES, { flags })
  if (limits > 0) await importLimits(stand, lost[0], limits)
  await Promise.all(lost.map((node, index) => fill(node, keys, index, lost.length)))
  await waitForKeys(lost, keys)
  const backup = await run(stand, lost, ['backup', file])
  await Promise.all(lost.map(({ pid }) => stand.end(pid)))

  const nodes = await startCluster(stand, PLACES, { flags })
  const restore = await run(stand, nodes, ['restore', file])
  await waitForKeys(nodes, keys)
  const answer = await postCheck(nodes[0].url, { rule: RULE, key: keyText(keys - 1), cost: 0 })
  const { remaining } = answer as { remaining: number }
  if (remaining !== (limits > 0 ? 2 * QUOTA : QUOTA) - 1) throw new Error(`${remaining} are left`)
  return { megabytes: statSync(file).size / 1e6, backup, restore }
}

async function importLimits(stand: TestBed, { admin }: ServedNode, count: number): Promise<void> {
  const limits = [{ rate: `${2 * QUOTA}/month` }]
  const lines = Array.from({ length: count }, (_, at) => {
    return JSON.stringify({ rule: RULE, key: keyText(at), limits })
  })
  const file = stand.write('limits.ndjson', lines.join('\n'))
  const words = ['limits', 'import', file, '--skip-invalid', '--admin', admin]
  await stand.output('both', [process.execPath, WEIR_COMMAND, ...words])
}

async function waitForKeys(nodes: readonly ServedNode[], keys: number): Promise<void> {
  for (let round = 0; round < SETTLE_ROUNDS_MAX; round++) {
    await delay(SETTLE_MS)
    if ((await Promise.all(nodes.map(keyCount))).every((held) => held >= keys)) return
  }
  throw new Error(`not all nodes have ${keys} keys`)
}

/** The first node gets the command, and checks meanwhile. */
async function run(stand: TestBed, nodes: readonly ServedNode[], words: string[]): Promise<Run> {
  const [{ admin, url }] = nodes as [ServedNode]
  // The peak begins anew, at the present size.
  for (const { pid } of nodes) writeFileSync(`/proc/${pid}/clear_refs`, '5')
  const before = nodes.map(({ pid }) => {
    return { pid, seconds: cpuSeconds(pid) ?? 0, megabytes: megabytesOf(pid, 'VmHWM') }
  })
  const startMs = performance.now()
  let wallMs = 0
  const command = [process.execPath, '--import', REPORT_USAGE, WEIR_COMMAND, ...words]
  const running = stand.output('both', [...command, '--admin', admin]).finally(() => {
    wallMs = performance.now() - startMs
  })
  const [output, checksMs] = await Promise.all([running, probe(url, () => wallMs > 0)])
  const usage = JSON.parse(output.slice(output.lastIndexOf('\n'))) as NodeJS.ResourceUsage
  const grown = before
    .map(({ pid, megabytes }) => [megabytes, megabytesOf(pid, 'VmHWM')] as const)
    .reduce((a, b) => (b[1] - b[0] > a[1] - a[0] ? b : a))
  return {
    wallMs,
    commandSeconds: (usage.userCPUTime + usage.systemCPUTime) / 1e6,
    commandMegabytes: (usage.maxRSS * 1_024) / 1e6,
    nodeSeconds: Math.max(...before.map(({ pid, seconds }) => (cpuSeconds(pid) ?? 0) - seconds)),
    nodeMegabytes: grown,
    checkP99Ms: checksMs.sort((a, b) => a - b)[Math.floor(0.99 * checksMs.length)] ?? Number.NaN,
  }
}

async function probe(url: string, isDone: () => boolean): Promise<number[]> {
  const durationsMs: number[] = []
  while (!isDone()) {
    const startMs = performance.now()
    await postCheck(url, { rule: 'probe', key: keyText(durationsMs.length % 10) })
    durationsMs.push(performance.now() - startMs)
    await delay(PROBE_PAUSE_MS)
  }
  return durationsMs
}
