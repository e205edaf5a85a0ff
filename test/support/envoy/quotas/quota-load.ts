import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { connect, createServer, type Socket } from 'node:net'

const STEP_MS = 10

/** Returns the status, or 0 if there is no answer. Without a user, no filter of Envoy limits it. */
export function requestStatus(url: string, agent: Agent, user?: string): Promise<number> {
  return new Promise((resolve) => {
    const headers = user === undefined ? {} : { 'x-user': user }
    get(url, { agent, headers }, (response) => {
      response.resume().on('end', () => resolve(response.statusCode ?? 0))
    }).on('error', () => resolve(0))
  })
}

/** Requests of one user at several Envoys, each at a rate that a test can change. */
export class QuotaLoad {
  /** For each Envoy, requests per second. */
  rates: readonly number[] = []
  readonly admitted: { readonly atMs: number; readonly envoy: number }[] = []
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 16 })
  readonly #timer: NodeJS.Timeout

  constructor(user: string, urls: readonly string[]) {
    const due = urls.map(() => 0)
    let lastMs = performance.now()
    this.#timer = setInterval(() => {
      const elapsedMs = performance.now() - lastMs
      lastMs += elapsedMs
      for (const [envoy, url] of urls.entries()) {
        let left = (due[envoy] ?? 0) + ((this.rates[envoy] ?? 0) * elapsedMs) / 1_000
        for (; left >= 1; left--) void this.#send(url, user, envoy)
        due[envoy] = left
      }
    }, STEP_MS)
  }

  async #send(url: string, user: string, envoy: number): Promise<void> {
    const status = await requestStatus(url, this.#agent, user)
    if (status === 200) this.admitted.push({ atMs: performance.now(), envoy })
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#agent.destroy()
  }
}

/** Passes connections on to a port of this machine, until a test cuts them. */
export async function startRelay(port: number) {
  const sockets = new Set<Socket>()
  const server = createServer((client) => {
    const target = connect(port, '127.0.0.1')
    for (const [socket, other] of [
      [client, target],
      [target, client],
    ] as const) {
      sockets.add(socket)
      socket.pipe(other)
      socket.on('error', () => undefined)
      socket.on('close', () => sockets.delete(socket) && other.destroy())
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const cut = () => {
    for (const socket of sockets) socket.destroy()
  }
  const stop = () => {
    server.close()
    cut()
  }
  return { address: `127.0.0.1:${(server.address() as { port: number }).port}`, cut, stop }
}
