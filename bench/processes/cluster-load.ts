import { setTimeout as delay } from 'node:timers/promises'
import { totalCpuSeconds } from '../harness/cpu-time.ts'
import { serveJobs } from '../harness/job-process.ts'
import { sendAtRate } from '../load/at-rate.ts'
import { LatencyHistogram } from '../load/latency-histogram.ts'
import { CONNECTIONS, type Limit } from '../load/workload.ts'
import {
  type NodeConnection,
  PROTOCOLS,
  type Protocol,
  type ProtocolName,
} from '../peers/gubernator/protocol.ts'
import type { Outcomes } from '../peers/offer.ts'

// Asks the nodes of a cluster in turn, each for its own list of keys. A failed request is counted,
// and the next one follows.

export interface ClusterLoadJob {
  readonly protocol: ProtocolName
  readonly limit: Limit
  readonly nodes: readonly AskedNode[]
  /** Without a rate, 64 requests are always in flight. */
  readonly perSecond?: number | undefined
  readonly durationMs: number
  /** Processes whose processor time is measured. */
  readonly pids: readonly number[]
}

export interface AskedNode {
  readonly url: string
  readonly keys: readonly string[]
}

export interface ClusterLoadResult extends Outcomes {
  readonly p50Us: number
  readonly p99Us: number
  /** The processor time of all `pids`. */
  readonly cpuSeconds: number
  /** When the last failed request was due, since the start. 0 if none failed. */
  readonly lastFailedMs: number
}

class ClusterLoad {
  readonly #job: ClusterLoadJob
  readonly #protocol: Protocol
  readonly #connections: NodeConnection[]
  readonly #requests: readonly (readonly Buffer[])[]
  readonly #latency = new LatencyHistogram()
  readonly #counts = { allowed: 0, refused: 0, failed: 0 }
  #sent = 0
  #open = 0
  #startMs = 0
  #lastFailedMs = 0

  constructor(job: ClusterLoadJob) {
    this.#job = job
    this.#protocol = PROTOCOLS[job.protocol]
    this.#connections = job.nodes.map(({ url }) => this.#protocol.connect(url))
    this.#requests = job.nodes.map(({ keys }) => {
      return keys.map((key) => this.#protocol.request(key, job.limit))
    })
  }

  async run(): Promise<ClusterLoadResult> {
    const { pids, durationMs, perSecond } = this.#job
    const cpuBefore = totalCpuSeconds(pids)
    this.#startMs = performance.now()
    if (perSecond === undefined) await this.#sendAtFullSpeed()
    else await sendAtRate(durationMs, perSecond, (_, nowMs) => this.#send(nowMs))
    while (this.#open > 0) await delay(1)
    const cpuSeconds = totalCpuSeconds(pids) - cpuBefore
    for (const connection of this.#connections) connection.close()
    return {
      ...this.#counts,
      p50Us: this.#latency.percentile(0.5),
      p99Us: this.#latency.percentile(0.99),
      cpuSeconds,
      lastFailedMs: this.#lastFailedMs,
    }
  }

  async #sendAtFullSpeed(): Promise<void> {
    const endMs = this.#startMs + this.#job.durationMs
    const sendNext = () => {
      const nowMs = performance.now()
      if (nowMs < endMs) this.#send(nowMs, sendNext)
    }
    for (let number = 0; number < CONNECTIONS; number++) sendNext()
    await delay(this.#job.durationMs)
  }

  #send(sinceMs: number, answered?: () => void): void {
    const number = this.#sent++
    const at = number % this.#connections.length
    const requests = this.#requests[at] as readonly Buffer[]
    const request = requests[Math.floor(number / this.#connections.length) % requests.length]
    this.#open += 1
    this.#connectionTo(at).ask(request as Buffer, (status, answer) => {
      const outcome = this.#protocol.outcomeOf(status, answer)
      this.#open -= 1
      this.#counts[outcome] += 1
      this.#latency.add(performance.now() - sinceMs)
      if (outcome === 'failed') {
        this.#lastFailedMs = Math.max(this.#lastFailedMs, sinceMs - this.#startMs)
      }
      answered?.()
    })
  }

  /** Connects again after a connection broke. */
  #connectionTo(at: number): NodeConnection {
    const connection = this.#connections[at] as NodeConnection
    if (!connection.isGone) return connection
    const { url } = this.#job.nodes[at] as AskedNode
    const next = this.#protocol.connect(url)
    this.#connections[at] = next
    return next
  }
}

serveJobs((job: ClusterLoadJob) => new ClusterLoad(job).run())
