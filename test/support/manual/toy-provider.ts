import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'

export interface ProviderResponse {
  readonly status: number
  /** The tokens that the call has used. */
  readonly tokens?: number
  readonly retryAfter?: string
}

/** The API of a language model on loopback. The test decides each response by the query of its call. */
export class ToyProvider {
  readonly respond: (query: URLSearchParams) => ProviderResponse | Promise<ProviderResponse>
  callCount = 0

  readonly #server = createServer(async (request, response) => {
    this.callCount++
    const { searchParams } = new URL(request.url ?? '', this.url)
    const { status, tokens, retryAfter } = await this.respond(searchParams)
    response.writeHead(status, retryAfter === undefined ? {} : { 'retry-after': retryAfter })
    response.end(status === 200 ? JSON.stringify({ usage: { total_tokens: tokens } }) : 'failed')
  })

  private constructor(respond: ToyProvider['respond']) {
    this.respond = respond
  }

  static async start(respond: ToyProvider['respond']): Promise<ToyProvider> {
    const provider = new ToyProvider(respond)
    // A connection that closes while a call is sent would fail that call.
    provider.#server.keepAliveTimeout = 0
    await once(provider.#server.listen(0, '127.0.0.1'), 'listening')
    return provider
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`
  }

  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }
}
