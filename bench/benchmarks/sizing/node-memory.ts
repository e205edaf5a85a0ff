import { setTimeout as delay } from 'node:timers/promises'
import { postCheck, startCluster } from '../../harness/cluster.ts'
import type { Core } from '../../harness/cores.ts'
import { megabytesOf } from '../../harness/process-memory.ts'
import { type ServedNode, TestBed } from '../../harness/test-bed.ts'
import { keyText, RULE } from '../../load/workload.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import { numberText } from '../../results/row.ts'

/** The most memory that a node of a cluster has used, in megabytes. */
export interface NodeMemory {
  readonly keys: number
  readonly megabytes: number
}

/** So slow that no key returns to its full burst, and is forgotten. */
const RULES = `version: 1
rules:
  - name: ${RULE}
    limits: [{ rate: 100/d, burst: 100 }]
`
const PLACES: readonly Core[] = ['server', 'load', 'both']
/** Keys are forgotten before the table is completely full. */
const KEYS_MAX = 2_000_000
/** The longest list of keys that a request can have. */
const KEYS_PER_REQUEST = 1_000
const SETTLE_MS = 1_000
const SETTLE_MS_MAX = 60_000

/** Fills a new cluster for each number of keys. All its nodes hold all keys. */
export async function measureNodeMemory(sizes: readonly number[]): Promise<readonly NodeMemory[]> {
  const all: NodeMemory[] = []
  for (const keys of sizes) all.push(await TestBed.with((stand) => measure(stand, keys)))
  return all
}

async function measure(stand: TestBed, keys: number): Promise<NodeMemory> {
  const flags = ['--rules', stand.write('memory.yaml', RULES), '--keys-max', `${KEYS_MAX}`]
  const nodes = await startCluster(stand, PLACES, { flags })
  await Promise.all(nodes.map((node, index) => fill(node, keys, index, nodes.length)))
  const endMs = performance.now() + SETTLE_MS_MAX
  do {
    if (performance.now() > endMs) throw new Error(`not all nodes have ${keys} keys`)
    await delay(SETTLE_MS)
  } while ((await Promise.all(nodes.map(keyCount))).some((held) => held !== keys))
  const used = nodes.map(({ pid }) => megabytesOf(pid, 'VmHWM'))
  return { keys, megabytes: Math.max(...used) }
}

/** Sends every `step`th list of keys, from the list `start`. */
export async function fill(
  { url }: ServedNode,
  keys: number,
  start: number,
  step: number,
): Promise<void> {
  for (let list = start; list * KEYS_PER_REQUEST < keys; list += step) {
    const first = list * KEYS_PER_REQUEST
    const length = Math.min(KEYS_PER_REQUEST, keys - first)
    const texts = Array.from({ length }, (_, at) => keyText(first + at))
    await postCheck(url, { rule: RULE, keys: texts })
  }
}

export async function keyCount({ admin }: ServedNode): Promise<number> {
  const metrics = await (await fetch(`${admin}/metrics`)).text()
  return Number(/^rate_limiter_keys (\d+)$/m.exec(metrics)?.[1])
}

export function memoryTable(all: readonly NodeMemory[]): string[] {
  return markdownTable(
    ['keys', 'memory of a node, MB'],
    all.map(({ keys, megabytes }) => [keys.toLocaleString('en'), numberText(megabytes)]),
  )
}
