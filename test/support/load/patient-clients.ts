import { setTimeout as after } from 'node:timers/promises'
import { Client } from 'undici'

const CLIENTS = 8
/** So the node has work, and time for others. */
const PAUSE_MS = 5
/** As in `Retry-After`, but shorter. */
const RETRY_MS = 100

/**
 * Clients that keep one connection each, and wait for every answer. Each counts its own key, so it
 * knows what every answer must be.
 */
export class PatientClients {
  readonly #rule: string
  readonly #limit: number
  /** Answered checks of each key. */
  readonly #counts = new Map<string, number>()
  readonly #running: Promise<void>[]
  #isStopped = false
  #longestMs = 0
  #shed = 0

  /** `limit`: what the rule gives a key, which must not refill meanwhile. */
  constructor(url: string, rule: string, limit: number) {
    this.#rule = rule
    this.#limit = limit
    this.#running = Array.from({ length: CLIENTS }, (_, index) => this.#run(url, `client-${index}`))
    // The error is thrown by `answered` or `stop`.
    for (const one of this.#running) one.catch(() => undefined)
  }

  /** Resolves when every client has got so many more answers. Rejects if a check is lost or wrong. */
  async answered(more: number): Promise<void> {
    const wanted = [...this.#counts].map(([key, count]) => [key, count + more] as const)
    const isDone = () => wanted.every(([key, count]) => (this.#counts.get(key) ?? 0) >= count)
    while (!isDone()) await Promise.race([after(PAUSE_MS), this.#failure()])
  }

  /** Returns the number of answered checks of each key. */
  async stop(): Promise<ReadonlyMap<string, number>> {
    this.#isStopped = true
    await Promise.all(this.#running)
    return this.#counts
  }

  /** What has happened since the last call. */
  summary(): string {
    const text = `an answer took up to ${this.#longestMs.toFixed(0)} ms, ${this.#shed} were 503`
    this.#longestMs = 0
    this.#shed = 0
    return text
  }

  /** Never resolves while all clients run. */
  #failure(): Promise<unknown> {
    return Promise.all(this.#running)
  }

  async #run(url: string, key: string): Promise<void> {
    const connection = new Client(url, { headersTimeout: 0, bodyTimeout: 0 })
    let disconnects = 0
    connection.on('disconnect', () => {
      disconnects += 1
    })
    this.#counts.set(key, 0)
    while (!this.#isStopped) {
      const { status, remaining } = await this.#check(connection, key)
      if (disconnects > 0) throw new Error(`the connection of ${key} was closed`)
      if (status === 503) {
        this.#shed += 1
        await after(RETRY_MS)
        continue
      }
      const count = (this.#counts.get(key) ?? 0) + 1
      this.#counts.set(key, count)
      if (status !== 200 || remaining !== this.#limit - count) {
        throw new Error(`check ${count} of ${key}: status ${status}, ${remaining} left`)
      }
      await after(PAUSE_MS)
    }
    await connection.destroy()
  }

  async #check(connection: Client, key: string) {
    const startMs = performance.now()
    const { statusCode, body } = await connection.request({
      method: 'POST',
      path: '/v1/check',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ rule: this.#rule, key }),
    })
    const { remaining } = (await body.json()) as { readonly remaining?: number }
    this.#longestMs = Math.max(this.#longestMs, performance.now() - startMs)
    return { status: statusCode, remaining }
  }
}
