import { assertOptions } from '../../base/options/assert-options.ts'
import type { Client } from '../client/client.ts'
import { defaultUrls, readCommonOptions, type WithDefaultUrl } from '../client/client-options.ts'
import { CLIENT_OPTIONS, type ClientOptions, createClient } from '../client/create-client.ts'

interface PoolEntry {
  readonly client: Client
  openStores: number
}

/** The open clients, by their options. */
const pool = new Map<string, PoolEntry>()

/**
 * One store's use of a client. Stores with the same options share the client, because some
 * applications create a store for each request and never close it.
 */
export class PooledClient {
  client: Client
  readonly #options: WithDefaultUrl<ClientOptions>
  readonly #key: string
  readonly #entry: PoolEntry
  #closed: Promise<void> | undefined

  /** @throws Error for an invalid option. */
  constructor(options: WithDefaultUrl<ClientOptions>) {
    assertOptions('createClient', options, CLIENT_OPTIONS)
    this.#options = {
      ...options,
      url: options.url === undefined ? defaultUrls() : [options.url].flat(),
    }
    this.#key = JSON.stringify([this.#options.url, readCommonOptions(options), options.tls])
    this.#entry = pool.get(this.#key) ?? { client: createClient(options), openStores: 0 }
    this.#entry.openStores++
    pool.set(this.#key, this.#entry)
    this.client = this.#entry.client
  }

  /** The last store closes the connections. */
  close(): Promise<void> {
    if (this.#closed !== undefined) return this.#closed
    if (--this.#entry.openStores === 0) pool.delete(this.#key)
    // Later calls of this store must fail, so it closes a new client, which has no connections.
    else this.client = createClient(this.#options)
    this.#closed = this.client.close()
    return this.#closed
  }
}
