import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { CpuQuota } from '../../harness/cpu-quota.ts'
import type { ServedNode, TestBed } from '../../harness/test-bed.ts'
import { KEYS, keyTexts, NEVER_REFUSED } from '../../load/workload.ts'
import type { ClusterLoadJob, ClusterLoadResult } from '../../processes/cluster-load.ts'
import { createFigure, type RowResult, type Scale } from '../../results/row.ts'

const STARTS = 5
const LOAD_MS = 5_000
const READY_POLL_MS = 25
const READY_MS_MAX = 120_000

/** Three nodes share a core. Two get 1,000 checks/s while the third starts again. */
export async function measureRestart(stand: TestBed, scale: Scale): Promise<RowResult[]> {
  const cluster = await TwoNodes.start(stand)
  await cluster.load(cluster.nodes, 1_000, scale.warmUpMs)
  const timesMs: number[] = []
  for (let start = 0; start < STARTS; start++) {
    const load = cluster.load(cluster.nodes, 1_000, LOAD_MS)
    await delay(LOAD_MS / 5)
    const { node, readyMs } = await cluster.startThird()
    timesMs.push(readyMs)
    await load
    await stand.end(node.pid, 'SIGTERM')
  }
  return [createFigure(timesMs, 'three nodes on one core, 1,000 checks/s')]
}

/** A node with a tenth of a core joins two others. */
export async function measureTenth(stand: TestBed): Promise<RowResult[] | string> {
  const quota = CpuQuota.create(0.1)
  if (typeof quota === 'string') return quota
  try {
    const cluster = await TwoNodes.start(stand)
    const [timesMs, p99sMs]: [number[], number[]] = [[], []]
    for (let start = 0; start < STARTS; start++) {
      const { node, readyMs } = await cluster.startThird(quota.prefix)
      timesMs.push(readyMs)
      p99sMs.push((await cluster.load([node], 20, LOAD_MS)).p99Us / 1_000)
      await stand.end(node.pid, 'SIGTERM')
    }
    const note = '10 ms of each 100 ms, in a cluster of three'
    return [createFigure(timesMs, note), createFigure(p99sMs, `${LOAD_MS / 1_000} s of checks`)]
  } finally {
    await stand.close()
    quota.remove()
  }
}

/** A cluster that a third node joins again and again. */
class TwoNodes {
  readonly nodes: ServedNode[] = []
  readonly #stand: TestBed
  readonly #generator

  private constructor(stand: TestBed) {
    this.#stand = stand
    this.#generator = stand.worker<ClusterLoadJob, ClusterLoadResult>('cluster-load', 'load')
  }

  static async start(stand: TestBed): Promise<TwoNodes> {
    const cluster = new TwoNodes(stand)
    await writePreSharedKey(join(stand.folder, 'secret.key'))
    for (const name of ['n1', 'n2']) cluster.nodes.push(await cluster.#startNode(name, []))
    return cluster
  }

  async startThird(prefix: readonly string[] = []): Promise<{ node: ServedNode; readyMs: number }> {
    const startMs = performance.now()
    const node = await this.#startNode('n3', prefix)
    return { node, readyMs: performance.now() - startMs }
  }

  load(asked: readonly ServedNode[], perSecond: number, durationMs: number) {
    const keys = keyTexts(KEYS)
    const nodes = asked.map(({ url }) => ({ url, keys }))
    const job = { protocol: 'weir', limit: NEVER_REFUSED, nodes, pids: [] } as const
    return this.#generator.ask({ ...job, perSecond, durationMs })
  }

  /** Resolves when the node is ready. */
  async #startNode(name: string, prefix: readonly string[]): Promise<ServedNode> {
    const { folder } = this.#stand
    const seeds = this.nodes.flatMap(({ peer }) => peer)
    const flags = [
      ...['--listen', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0', '--drain-ms', '0'],
      ...['--secret-file', join(folder, 'secret.key'), '--data-dir', join(folder, name)],
      ...(seeds.length > 0 ? ['--seeds', seeds.join()] : []),
    ]
    const node = await this.#stand.node(name, 'server', flags, NEVER_REFUSED, prefix)
    const signal = AbortSignal.timeout(READY_MS_MAX)
    while (!(await fetch(`${node.url}/readyz`, { signal })).ok) await delay(READY_POLL_MS)
    return node
  }
}
