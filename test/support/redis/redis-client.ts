import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { encodeCommand } from '../../../src/protocols/redis/protocol/inline-command.ts'

/** A reply as a value. Errors are instances of `Error`, maps are lists of names and values. */
export type RedisReply = string | number | null | Error | RedisReply[]

/** One connection that shows exactly what a node sends. */
export class RedisClient {
  readonly socket: Socket
  #received = ''
  readonly #waiting: ((reply: RedisReply) => void)[] = []

  /** @param url As `listenRedis` returns it. */
  static async open(url: string): Promise<RedisClient> {
    const path = /^unix:(.*)/.exec(url)?.[1]
    const { hostname, port } = new URL(url)
    const socket = path === undefined ? connect(Number(port), hostname) : connect(path)
    await once(socket, 'connect')
    return new RedisClient(socket)
  }

  constructor(socket: Socket) {
    this.socket = socket
    socket.setEncoding('latin1')
    socket.on('data', (chunk: string) => this.#receive(chunk))
    socket.on('error', () => undefined)
    socket.on('close', () => {
      for (const resolve of this.#waiting.splice(0)) resolve(new Error('closed'))
    })
  }

  /** @param command Words without spaces. */
  async send(command: string): Promise<RedisReply> {
    const [reply] = await this.sendAll([command])
    return reply as RedisReply
  }

  /** Sends all commands in one packet. */
  sendAll(commands: readonly string[]): Promise<RedisReply[]> {
    const bytes = Buffer.concat(commands.map((command) => encodeCommand(command.split(' '))))
    return this.write(bytes, commands.length)
  }

  /** Sends bytes, and returns the next replies. */
  write(bytes: string | Buffer, replies: number): Promise<RedisReply[]> {
    const received = Array.from({ length: replies }, () => {
      return new Promise<RedisReply>((resolve) => this.#waiting.push(resolve))
    })
    this.socket.write(bytes)
    return Promise.all(received)
  }

  #receive(chunk: string): void {
    this.#received += chunk
    while (this.#received !== '') {
      const decoded = decode(this.#received, 0)
      if (decoded === undefined) return
      this.#received = this.#received.slice(decoded.end)
      this.#waiting.shift()?.(decoded.reply)
    }
  }
}

interface Decoded {
  readonly reply: RedisReply
  readonly end: number
}

/** Undefined if the reply is not complete. */
function decode(text: string, from: number): Decoded | undefined {
  const lineEnd = text.indexOf('\r\n', from)
  if (lineEnd < 0) return undefined
  const line = text.slice(from + 1, lineEnd)
  const end = lineEnd + 2
  switch (text[from]) {
    case '+':
      return { reply: line, end }
    case '-':
      return { reply: new Error(line), end }
    case ':':
      return { reply: Number(line), end }
    case '_':
      return { reply: null, end }
    case '$': {
      if (line === '-1') return { reply: null, end }
      const wordEnd = end + Number(line)
      if (text.length < wordEnd + 2) return undefined
      return { reply: text.slice(end, wordEnd), end: wordEnd + 2 }
    }
    case '*':
      return decodeAll(text, end, Number(line))
    case '%':
      return decodeAll(text, end, 2 * Number(line))
    default:
      throw new Error(`not a reply: ${text.slice(from, from + 80)}`)
  }
}

function decodeAll(text: string, from: number, count: number): Decoded | undefined {
  const reply: RedisReply[] = []
  let end = from
  for (let item = 0; item < count; item++) {
    const decoded = decode(text, end)
    if (decoded === undefined) return undefined
    reply.push(decoded.reply)
    end = decoded.end
  }
  return { reply, end }
}
