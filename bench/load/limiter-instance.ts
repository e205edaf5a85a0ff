import type { Socket } from 'node:net'
import { socketTo } from './connection.ts'
import { ResponseReader } from './response-reader.ts'
import { CONNECTIONS } from './workload.ts'

/** A later answer has failed. */
const ANSWER_MS_MAX = 1_000

const NO_ANSWER = Buffer.alloc(0)

/** `answer` has all bytes, with the head. The status is undefined after the connection broke. */
type Settled = (status: number | undefined, answer: Buffer) => void

class Connection {
  readonly #socket: Socket
  readonly #reader = new ResponseReader()
  #chunks: Buffer[] = []
  #settled: Settled | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(to: string, closed: (connection: Connection) => void) {
    this.#socket = socketTo(to)
    this.#socket.on('data', (chunk: Buffer) => {
      this.#chunks.push(chunk)
      if (!this.#reader.read(chunk)) return
      const answer = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks)
      this.#chunks = []
      this.#settle(this.#reader.status, answer)
    })
    // A 'close' follows.
    this.#socket.on('error', () => undefined)
    this.#socket.on('close', () => {
      closed(this)
      this.#settle(undefined, NO_ANSWER)
    })
  }

  /** One request at a time. Status 0 means that no answer arrived in time. */
  ask(request: Buffer, settled: Settled): void {
    this.#settled = settled
    this.#timer = setTimeout(() => {
      this.#settle(0, NO_ANSWER)
      this.#socket.destroy()
    }, ANSWER_MS_MAX)
    this.#socket.write(request)
  }

  close(): void {
    this.#socket.destroy()
  }

  #settle(status: number | undefined, answer: Buffer): void {
    clearTimeout(this.#timer)
    const settled = this.#settled
    this.#settled = undefined
    settled?.(status, answer)
  }
}

/** Status 0 without an answer. */
export type Answered = (status: number, answer: Buffer) => void

interface Waiting {
  readonly request: Buffer
  readonly answered: Answered
  readonly sinceMs: number
}

/**
 * One process of a limiter. Like any client, it opens a limited number of connections: otherwise
 * the benchmark would measure a storm of new ones.
 */
export class LimiterInstance {
  /** True after a connection broke during a request. */
  isGone = false
  readonly #to: string
  #idle: Connection[] = []
  #busy = 0
  readonly #waiting: Waiting[] = []

  constructor(to: string) {
    this.#to = to
  }

  ask(request: Buffer, answered: Answered): void {
    this.#waiting.push({ request, answered, sinceMs: performance.now() })
    this.#next()
  }

  close(): void {
    for (const connection of this.#idle) connection.close()
  }

  #next(): void {
    while (this.#busy < CONNECTIONS) {
      const next = this.#waiting.shift()
      if (next === undefined) return
      const isLate = performance.now() - next.sinceMs >= ANSWER_MS_MAX
      if (this.isGone || isLate) next.answered(0, NO_ANSWER)
      else this.#send(next)
    }
  }

  #send({ request, answered }: Waiting): void {
    this.#busy += 1
    const connection =
      this.#idle.pop() ??
      new Connection(this.#to, (closed) => {
        this.#idle = this.#idle.filter((one) => one !== closed)
      })
    connection.ask(request, (status, answer) => {
      this.#busy -= 1
      if (status === undefined) this.isGone = true
      else if (status > 0) this.#idle.push(connection)
      answered(status ?? 0, answer)
      this.#next()
    })
  }
}
