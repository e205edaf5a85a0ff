import { type Client, createClient } from '../../src/sdk/client/index.ts'
import type { Answered, Connection } from './connection.ts'
import { RULE } from './workload.ts'

/** A failure ends the benchmark, so a busy machine needs time. */
const deadlineMs = 5_000

/** By the addresses of its nodes. It keeps what it has learned, as in a program that runs. */
const clients = new Map<string, Client>()

/**
 * Checks with `weir/client`, whose own work counts. Sends the request `first` at once, so that the
 * client is connected before the load starts, like plain sockets.
 */
export async function openClientConnection(
  urls: readonly string[],
  keys: readonly string[],
  first: number,
  answered: Answered,
): Promise<Connection> {
  const id = urls.join()
  const client = clients.get(id) ?? createClient({ url: urls, onFailure: 'closed', deadlineMs })
  clients.set(id, client)
  const check = async (request: number) => {
    const { failure } = await client.check({ rule: RULE, key: keys[request] as string })
    if (failure !== undefined) throw new Error(failure.detail)
  }
  await check(first)
  const connection: Connection = {
    async send(request, sinceMs) {
      await check(request)
      answered(connection, performance.now() - sinceMs, 0)
    },
    // The client stays open for the next turn.
    close: () => undefined,
  }
  return connection
}
