import { setTimeout as delay } from 'node:timers/promises'
import { totalCpuSeconds } from '../harness/cpu-time.ts'
import { serveJobs } from '../harness/job-process.ts'
import { requestsIn, sendAtRate } from '../load/at-rate.ts'
import {
  callMessage,
  connectAsGateway,
  DEADLINE_MS,
  decisionIn,
} from '../load/gateway-connection.ts'
import type { GrpcConnection } from '../load/grpc-connection.ts'
import { LatencyHistogram } from '../load/latency-histogram.ts'

// Calls the instances of a rate limit service in turn, at a constant rate, as a thread of Envoy
// does. After the connection to an instance breaks, it gets no more calls.

export interface GatewayJob {
  /** The address of each instance. */
  readonly urls: readonly string[]
  /** Values of the descriptor, chosen at random. */
  readonly keys: readonly string[]
  readonly perSecond: number
  readonly durationMs: number
  /** Before the measurement: calls to each instance at full speed, so that its code is compiled. */
  readonly warmUpCalls?: number
  /** Then calls at the rate for so long, so that work which follows calls has its full share. */
  readonly leadInMs?: number
  /** Processes whose processor time is measured. */
  readonly pids: readonly number[]
  /** A process that is killed in the middle of the time. */
  readonly pidToKill?: number
}

export interface GatewayResult {
  readonly calls: number
  readonly refused: number
  /** Errors, and calls without an answer in 20 ms. Envoy lets their requests pass. */
  readonly failed: number
  readonly p50Us: number
  readonly p99Us: number
  /** The processor time of all `pids`. Undefined if the system does not provide it. */
  readonly cpuSeconds: number | undefined
}

const WARM_UP_CALLERS = 4

async function warmUp(connection: GrpcConnection, messages: readonly Buffer[], calls: number) {
  let left = calls
  const caller = async () => {
    while (left-- > 0) {
      const message = messages[left % messages.length] as Buffer
      await new Promise((resolve) => connection.call(message, resolve))
    }
  }
  await Promise.all(Array.from({ length: WARM_UP_CALLERS }, caller))
}

serveJobs(async (job: GatewayJob): Promise<GatewayResult> => {
  const { urls, keys, warmUpCalls = 0, leadInMs = 0 } = job
  const messages = keys.map(callMessage)
  const connections = await Promise.all(urls.map(connectAsGateway))
  await Promise.all(connections.map((connection) => warmUp(connection, messages, warmUpCalls)))
  if (leadInMs > 0) await callAtRate(connections, messages, { ...job, durationMs: leadInMs })
  const result = await callAtRate(connections, messages, job)
  for (const connection of connections) connection.close()
  return result
})

async function callAtRate(
  connections: readonly GrpcConnection[],
  messages: readonly Buffer[],
  { perSecond, durationMs, pids, pidToKill }: GatewayJob,
): Promise<GatewayResult> {
  const latency = new LatencyHistogram()
  const counts = { OK: 0, OVER_LIMIT: 0, failed: 0 }
  let open = 0
  const call = (number: number) => {
    const alive = connections.filter(({ isOpen }) => isOpen)
    const message = messages[Math.floor(Math.random() * messages.length)] as Buffer
    const sinceMs = performance.now()
    const answered = (answer: Buffer | undefined) => {
      const decision = decisionIn(answer)
      const tookMs = performance.now() - sinceMs
      latency.add(tookMs)
      counts[tookMs > DEADLINE_MS || decision === undefined ? 'failed' : decision] += 1
      open -= 1
    }
    open += 1
    const connection = alive[number % alive.length]
    if (connection === undefined) answered(undefined)
    else connection.call(message, answered)
  }
  const total = requestsIn(durationMs, perSecond)
  const cpuBefore = totalCpuSeconds(pids)
  await sendAtRate(durationMs, perSecond, (number) => {
    if (number === total >> 1 && pidToKill !== undefined) process.kill(pidToKill, 'SIGKILL')
    call(number)
  })
  while (open > 0) await delay(1)
  const used = totalCpuSeconds(pids) - cpuBefore
  return {
    calls: total,
    refused: counts.OVER_LIMIT,
    failed: counts.failed,
    p50Us: latency.percentile(0.5),
    p99Us: latency.percentile(0.99),
    cpuSeconds: Number.isNaN(used) ? undefined : used,
  }
}
