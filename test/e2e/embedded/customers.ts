import { Agent, get } from 'node:http'
import { setTimeout as after } from 'node:timers/promises'

/** Below the burst of the example's rate, so only the quota refuses. */
export const QUOTA = 60
const SENDERS = 4
const PAUSE_MS = 40
/** A connection that PM2 has given to a killed worker is never answered. */
const TIMEOUT_MS = 10_000

/** The application of the manual, with a quota that a test reaches. */
export function withSmallQuota(code: string): string {
  if (!code.includes('1000/month')) throw new Error('the example has another quota')
  return code.replace('1000/month', `${QUOTA}/month`)
}

/** Customers that ask an application, half of them on connections that stay open. */
export class Customers {
  readonly admitted = new Map<string, number>()
  readonly failures: string[] = []
  requests = 0
  readonly #ports: readonly number[]
  readonly #agent = new Agent({ keepAlive: true })

  constructor(...ports: number[]) {
    this.#ports = ports
  }

  /** Some keys reach their quota all the time. Every tenth request begins a key that lasts until the end. */
  async sendDuring(work: () => Promise<unknown>): Promise<void> {
    let isOver = false
    const keyOf = (turn: number) =>
      turn % 10 === 0
        ? `slow-${Math.floor(turn / 100)}`
        : `fast-${Math.floor(turn / (3 * QUOTA))}-${turn % 2}`
    const senders = Array.from({ length: SENDERS }, async (_, sender) => {
      while (!isOver) {
        await this.send(keyOf(this.requests), sender % 2 === 0)
        await after(PAUSE_MS)
      }
    })
    await work().finally(() => {
      isOver = true
    })
    await Promise.all(senders)
  }

  /** Asks until each key is refused. Returns the keys that have not got exactly their quota. */
  async findInexactKeys(): Promise<[key: string, admitted: number][]> {
    for (const key of this.admitted.keys()) while ((await this.send(key)) === 200);
    this.#agent.destroy()
    return [...this.admitted].filter(([, count]) => count !== QUOTA)
  }

  async send(key: string, staysOpen = false): Promise<number | undefined> {
    const port = this.#ports[this.requests++ % this.#ports.length]
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const options = { host: '127.0.0.1', port, headers: { 'x-api-key': key }, signal }
    const outcome = await new Promise<number | string | undefined>((resolve) => {
      const request = get({ ...options, agent: staysOpen && this.#agent }, (response) => {
        response.resume().on('end', () => resolve(response.statusCode))
      })
      request.on('error', ({ message }) =>
        resolve(`${message} on a ${request.reusedSocket ? 'used' : 'new'} connection`),
      )
    })
    if (outcome === 200) this.admitted.set(key, (this.admitted.get(key) ?? 0) + 1)
    else if (outcome !== 429) this.failures.push(String(outcome))
    return typeof outcome === 'number' ? outcome : undefined
  }
}
