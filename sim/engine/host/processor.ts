/**
 * Processor time of each kind of work, in milliseconds. The figures fit real sidecars with few
 * checks, whose code and data have left the caches whenever they wake up. A busy node needs far less
 * for each check. docs/internals/simulator.md describes the model.
 */
export const WORK_MS = {
  start: 1_200,
  /** Once for all input that has arrived together, if a core was idle. */
  wakeUp: 0.35,
  tick: 0.55,
  check: 1.4,
  frameReceived: 0.25,
  frameSent: 0.15,
  /** In addition, for each byte: decoding and merging counts, or collecting and encoding them. */
  byteReceived: 0.000_3,
  byteSent: 0.000_2,
  /** A row of a table that a background job reads. */
  row: 0.001_5,
  /** A new connection of a client. */
  accept: 0.5,
  /** Signing a broadcast, or verifying and relaying it. */
  broadcast: 2,
  /** At each end of a connection of libp2p. */
  connection: 60,
  /** At each end of a link that needs no such connection, with the ring for the new peer. */
  directLink: 12,
} as const

/** Linux enforces a limit of processor time in periods of this length. */
const QUOTA_PERIOD_MS = 100

/** On a shared machine, long work runs in parts, because the number of running processes changes. */
const PART_MS = 20

/** Cores that several processes share. */
export class Machine {
  readonly #cores: number
  /** When the work ends that is in progress. */
  #endsMs: number[] = []

  constructor(cores: number) {
    this.#cores = cores
  }

  isFull(nowMs: number): boolean {
    return this.#endsMs.filter((endMs) => endMs > nowMs).length >= this.#cores
  }

  /** How long work takes that begins now. All running processes get equal shares. */
  durationMs(workMs: number, nowMs: number): number {
    this.#endsMs = this.#endsMs.filter((endMs) => endMs > nowMs)
    return workMs * Math.max(1, (this.#endsMs.length + 1) / this.#cores)
  }

  /** Starts work, and returns how long it takes. */
  run(workMs: number, nowMs: number): number {
    const durationMs = this.durationMs(workMs, nowMs)
    this.#endsMs.push(nowMs + durationMs)
    return durationMs
  }
}

export interface ProcessorOptions {
  /** The limit of the process: 0.05 is `50m` on Kubernetes. Default: one core. */
  readonly cores?: number | undefined
  /** Default: the process waits for no other one. */
  readonly machine?: Machine | undefined
}

/**
 * The processor of one process. Work runs at full speed until the quota of a period is used, and
 * then waits for more.
 */
export class Processor {
  /** All processor time so far. */
  usedMs = 0
  /** When the last work ends. */
  busyUntilMs = 0
  readonly #cores: number
  readonly #machine: Machine | undefined
  #chargedMs = 0
  #unfinishedMs = 0
  #quotaLeftMs = 0
  #refilledMs = Number.NEGATIVE_INFINITY

  constructor({ cores = 1, machine }: ProcessorOptions) {
    this.#cores = Math.min(1, cores)
    this.#machine = machine
  }

  /** Adds work for the next call of `run`. */
  charge(workMs: number): void {
    this.#chargedMs += workMs
  }

  wakeUp(nowMs: number): void {
    if (!this.#machine?.isFull(nowMs)) this.charge(WORK_MS.wakeUp)
  }

  /** How long the charged work takes if it begins now. */
  chargedDurationMs(nowMs: number): number {
    const sharedMs = this.#machine?.durationMs(this.#chargedMs, nowMs) ?? this.#chargedMs
    return Math.max(sharedMs, (this.#chargedMs - this.#quotaMs(nowMs)) / this.#cores)
  }

  /** Whether `run` has to be called for a further part of the work. */
  get isUnfinished(): boolean {
    return this.#unfinishedMs > 0
  }

  /** Starts the charged work or its next part, and returns how long that takes. */
  run(nowMs: number): number {
    const allMs = this.isUnfinished ? this.#unfinishedMs : this.#chargedMs
    if (!this.isUnfinished) this.#chargedMs = 0
    const workMs = this.#machine === undefined ? allMs : Math.min(PART_MS, allMs)
    this.#unfinishedMs = allMs - workMs
    this.usedMs += workMs
    this.#quotaLeftMs = this.#quotaMs(nowMs) - workMs
    this.#refilledMs = nowMs
    const sharedMs = this.#machine?.run(workMs, nowMs) ?? workMs
    const durationMs = Math.max(sharedMs, -this.#quotaLeftMs / this.#cores)
    this.busyUntilMs = nowMs + durationMs
    return durationMs
  }

  #quotaMs(nowMs: number): number {
    const refilledMs = this.#quotaLeftMs + (nowMs - this.#refilledMs) * this.#cores
    return Math.min(refilledMs, QUOTA_PERIOD_MS * this.#cores)
  }
}
