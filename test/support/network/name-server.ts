import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv6 } from 'node:net'
import { type Answer, AUTHORITATIVE_ANSWER, decode, encode, TRUNCATED_RESPONSE } from 'dns-packet'

const NO_SUCH_NAME = 3
/** The flags of each answer that fails. The server has no TCP, so a truncated answer stays so. */
const FAILURES = { SERVFAIL: 2, NXDOMAIN: NO_SUCH_NAME, REFUSED: 5, truncation: TRUNCATED_RESPONSE }

type RecordType = 'A' | 'AAAA' | 'SRV'

/**
 * A small name server on loopback. It knows what it was told last, and forgets nothing by itself.
 */
export class NameServer {
  readonly #socket: Socket
  readonly #records = new Map<string, readonly Answer[]>()
  readonly #failures = new Map<string, number>()
  readonly #asked: string[] = []

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.on('message', (question, { port, address }) => {
      socket.send(this.#answer(question), port, address)
    })
  }

  static async start(host = '127.0.0.1', port = 0): Promise<NameServer> {
    return new NameServer(await bind(host, port))
  }

  get address(): string {
    return `127.0.0.1:${this.#socket.address().port}`
  }

  /** From now on the name stands for these IP addresses. */
  host(name: string, ...addresses: readonly string[]): void {
    const records = addresses.map(
      (data) => ({ type: isIPv6(data) ? 'AAAA' : 'A', name, ttl: 0, data }) as const,
    )
    this.#records.set(name, records)
  }

  /** From now on the service is at these hosts and ports. */
  service(name: string, ...at: readonly { readonly host: string; readonly port: number }[]): void {
    const records = at.map(({ host, port }) => {
      return { type: 'SRV', name, ttl: 0, data: { target: host, port } } as const
    })
    this.#records.set(name, records)
  }

  /** Questions for these records fail until `recover` is called. */
  fail(type: RecordType, name: string, failure: keyof typeof FAILURES): void {
    this.#failures.set(`${type} ${name}`, FAILURES[failure])
  }

  recover(): void {
    this.#failures.clear()
  }

  /** How often somebody asked for a name's records of this type. */
  asked(type: RecordType, name: string): number {
    return this.#asked.filter((question) => question === `${type} ${name}`).length
  }

  async stop(): Promise<void> {
    await new Promise<void>((resolve) => this.#socket.close(resolve))
  }

  #answer(bytes: Buffer): Buffer {
    const { id, questions = [] } = decode(bytes)
    const [{ type, name } = { type: 'A' as const, name: '' }] = questions
    this.#asked.push(`${type} ${name}`)
    const records = this.#records.get(name)
    const answers = (records ?? []).filter((record) => record.type === type)
    const failure = this.#failures.get(`${type} ${name}`)
    if (failure !== undefined) answers.splice(failure === TRUNCATED_RESPONSE ? 1 : 0)
    // The system's resolver takes an empty answer for a failure unless it is authoritative.
    const flags = failure ?? (records === undefined ? NO_SUCH_NAME : AUTHORITATIVE_ANSWER)
    return encode({ type: 'response', id: id ?? 0, flags, questions, answers })
  }
}

/** Takes the questions of a name server, and answers none, like a host that is down. */
export async function startSilentNameServer(host = '127.0.0.1', port = 0): Promise<Socket> {
  return bind(host, port)
}

async function bind(host: string, port: number): Promise<Socket> {
  const socket = createSocket('udp4')
  socket.bind(port, host)
  await once(socket, 'listening')
  return socket
}
