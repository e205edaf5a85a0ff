import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo, Server } from 'node:net'
import { onTestFinished } from 'vitest'
import { closeServer } from '../../../src/protocols/http/draining.ts'
import { listen } from '../../../src/protocols/server/listen-address.ts'
import { type Client, type ClientOptions, createClient } from '../../../src/sdk/client/index.ts'
import { PATIENCE_MS } from '../patience.ts'
import { buildServers } from './http-servers.ts'
import { type Script, ScriptedServer } from './scripted-server.ts'

// Servers and clients that close when the running test ends, the last one first.

/** Like `buildServers`, and the data server listens at `url`. */
export async function startServers(
  options: Parameters<typeof buildServers>[0] = {},
  address = '127.0.0.1:0',
) {
  const servers = buildServers(options)
  const url = await listen(servers.data, address)
  onTestFinished(() => closeServer(servers.data))
  return { ...servers, url }
}

export async function startScripted(script: Script): Promise<ScriptedServer> {
  const server = await ScriptedServer.start(script)
  onTestFinished(() => server.stop())
  return server
}

/** Lets any server listen on a free port, and returns the port. */
export async function listenLocally(
  server: Server & { closeAllConnections?(): void },
  host = '127.0.0.1',
): Promise<number> {
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => server.close().closeAllConnections?.())
  return (server.address() as AddressInfo).port
}

/** Serves a function or an Express app, and returns its URL. */
export async function serveHttp(listener: RequestListener): Promise<string> {
  return `http://127.0.0.1:${await listenLocally(createServer(listener))}`
}

/** The deadline is long, because the first requests of a busy machine take long. */
export function openClient(
  url: ClientOptions['url'],
  options: Partial<ClientOptions> = {},
): Client {
  const client = createClient({ url, onFailure: 'open', deadlineMs: PATIENCE_MS, ...options })
  onTestFinished(() => client.close())
  return client
}

/** A client whose node has stopped. */
export async function clientWithoutNode(options: Partial<ClientOptions> = {}): Promise<Client> {
  const server = await ScriptedServer.start(() => 'reset')
  const client = openClient(server.url, options)
  await server.stop()
  return client
}
