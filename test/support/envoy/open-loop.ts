import { once } from 'node:events'
import { resolve } from 'node:path'
import { Worker } from 'node:worker_threads'
import { root } from '../../../bench/harness/weir-process.ts'

/** One request as its client saw it. Times are milliseconds since 1970. */
export interface RequestRecord {
  readonly user: string
  readonly sentMs: number
  readonly doneMs: number
  readonly status: number
  readonly cost: 1
  /** Whether a node decided. */
  readonly isDecided: boolean
  /** What the node says about a decision that is not exact. */
  readonly decision: string | undefined
}

export interface LoadPlan {
  readonly url: string
  /** The sender of each request is chosen at random from this list. */
  readonly users: readonly string[]
  readonly requestsPerS: number
}

/**
 * Sends requests at a constant rate, however long the answers take. It uses a separate thread,
 * because a busy thread would send them in bursts.
 */
export class OpenLoop {
  readonly #worker: Worker

  constructor(plan: LoadPlan) {
    // Benchmarks run this file from `dist/`, which does not have the script.
    const sources = import.meta.dirname.replace(resolve(root, 'dist'), root)
    const script = resolve(sources, 'open-loop-worker.mjs')
    this.#worker = new Worker(script, { workerData: plan })
  }

  /** Returns the requests that were answered since the last call. */
  async takeLog(): Promise<readonly RequestRecord[]> {
    this.#worker.postMessage('take')
    const [log] = await once(this.#worker, 'message')
    return log
  }

  async stop(): Promise<void> {
    await this.#worker.terminate()
  }
}
