import { createServer, request as forward, type IncomingHttpHeaders } from 'node:http'
import { text } from 'node:stream/consumers'
import { STREAM_HEADER } from '../../src/protocols/http/stream/protocol.ts'
import { listenLocally } from '../support/http/test-servers.ts'

export interface OwnResponse {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
}

/** A proxy in front of a node. It records the requests, and ends with the running test. */
export class RecordingProxy {
  url = ''
  connections = 0
  /** The requests that still wait in `silence`. */
  silenced = 0
  readonly paths: string[] = []
  readonly requests: IncomingHttpHeaders[] = []
  readonly bodies: string[] = []
  /** `lose`: the node executes the request, and then the connection to the client breaks. */
  behaviour: 'forward' | 'lose' | OwnResponse = 'forward'
  /** Replaces `behaviour` for some paths. The node does not get these requests. */
  readonly ofPaths = new Map<string, 'reset' | 'silence' | OwnResponse>()
  readonly #server

  private constructor(nodeUrl: string) {
    this.#server = createServer({ keepAliveTimeout: 72_000 }, async (request, response) => {
      const behaviour = this.ofPaths.get(`${request.url}`) ?? this.behaviour
      const body = await text(request).catch(() => '')
      this.requests.push(request.headers)
      this.paths.push(`${request.url}`)
      this.bodies.push(body)
      if (behaviour === 'reset') return void response.destroy()
      if (behaviour === 'silence') {
        this.silenced += 1
        return void response.on('close', () => this.silenced--)
      }
      if (typeof behaviour === 'object') {
        response.writeHead(behaviour.status, behaviour.headers).end(behaviour.body)
        return
      }
      const { [STREAM_HEADER]: _, ...headers } = request.headers
      forward(`${nodeUrl}${request.url}`, { method: 'POST', headers }, (answer) => {
        if (behaviour === 'lose') answer.resume().on('end', () => response.destroy())
        else answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))
      })
        .on('error', () => response.destroy())
        .end(body)
    }).on('connection', () => {
      this.connections += 1
    })
  }

  static async start(nodeUrl: string, behaviour?: OwnResponse): Promise<RecordingProxy> {
    const proxy = new RecordingProxy(nodeUrl)
    proxy.behaviour = behaviour ?? 'forward'
    proxy.url = `http://127.0.0.1:${await listenLocally(proxy.#server)}`
    return proxy
  }

  /** Closes them earlier than it has announced, as HAProxy does. */
  closeKeptConnections(): void {
    this.#server.closeIdleConnections()
  }
}
