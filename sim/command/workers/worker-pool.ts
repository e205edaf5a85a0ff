import { setImmediate } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { threadModule } from '../../../src/base/thread-module.ts'
import { type Job, type JobProgress, type JobResult, runJob } from './job.ts'
import type { WorkerMessage } from './worker.ts'

/**
 * A simulated cluster has hundreds of thousands of frames in flight. They live too long for the
 * default young generation of 48 MB, and moving them between its halves takes much of the time.
 */
const WORKER_LIMITS = { maxYoungGenerationSizeMb: 384 }

interface QueuedJob {
  readonly job: Job
  readonly resolve: (result: JobResult) => void
  readonly reject: (error: Error) => void
}

/**
 * Worker threads, each with one job at a time. Each caller gets the result of its own job, so the
 * output does not depend on which job ends first. A pool of one runs jobs on the caller's thread.
 */
export class WorkerPool {
  readonly #threads: Worker[] = []
  readonly #idle: Worker[] = []
  readonly #queue: QueuedJob[] = []
  readonly #progress: Map<Worker | undefined, JobProgress> = new Map()
  #lastLocalJob: Promise<unknown> = Promise.resolve()

  constructor(threads: number) {
    if (threads <= 1) return
    for (let started = 0; started < threads; started++) {
      const worker = new Worker(threadModule('./worker.js', import.meta.url), {
        resourceLimits: WORKER_LIMITS,
      })
      this.#threads.push(worker)
      this.#idle.push(worker)
    }
  }

  /** The total progress of all running jobs. */
  get inProgress(): JobProgress {
    let events = 0
    let virtualMs = 0
    for (const at of this.#progress.values()) {
      events += at.events
      virtualMs += at.virtualMs
    }
    return { events, virtualMs }
  }

  /** Jobs start in the order of the calls. */
  run<Of extends Job>(job: Of): Promise<JobResult<Of>> {
    const result = this.#threads.length === 0 ? this.#runLocally(job) : this.#enqueue(job)
    return result as Promise<JobResult<Of>>
  }

  #enqueue(job: Job): Promise<JobResult> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ job, resolve, reject })
      this.#startNext()
    })
  }

  async close(): Promise<void> {
    await Promise.all(this.#threads.map((worker) => worker.terminate()))
  }

  /** Runs one job at a time. Between jobs the event loop handles signals and progress. */
  #runLocally(job: Job): Promise<JobResult> {
    const result = this.#lastLocalJob.then(async () => {
      await setImmediate()
      const done = runJob(job, (at) => this.#progress.set(undefined, at))
      this.#progress.delete(undefined)
      return done
    })
    this.#lastLocalJob = result.catch(() => undefined)
    return result
  }

  #startNext(): void {
    const worker = this.#idle.at(-1)
    const next = this.#queue[0]
    if (worker === undefined || next === undefined) return
    this.#idle.pop()
    this.#queue.shift()
    const onMessage = (message: WorkerMessage) => {
      if (message.type === 'progress') {
        this.#progress.set(worker, message.at)
        return
      }
      release()
      this.#idle.push(worker)
      next.resolve(message.result)
      this.#startNext()
    }
    // A crashed worker is not used again. The others continue.
    const onError = (error: unknown) => {
      release()
      next.reject(error instanceof Error ? error : new Error(String(error)))
    }
    const release = () => {
      this.#progress.delete(worker)
      worker.off('message', onMessage)
      worker.off('error', onError)
    }
    worker.on('message', onMessage)
    worker.on('error', onError)
    worker.postMessage(next.job)
  }
}
