import { chmod, lstat, unlink } from 'node:fs/promises'
import { connect, createServer, isIP, isIPv4 } from 'node:net'
import { join, parse } from 'node:path'
import { canonicalAddress } from '../../rules/matching/ip-address.ts'
import { openServer } from './open-server.ts'
import { UNIX_SOCKET_MODE } from './resource-limits.ts'

/** Where a server listens: a TCP port of one of this machine's addresses, or a Unix socket. */
export type ListenAddress =
  | { readonly type: 'tcp'; readonly host: string; readonly port: number }
  | { readonly type: 'unix'; readonly path: string }

const UNIX_PREFIX = 'unix:'
const PORT_MAX = 65_535

/**
 * Parses `host:port`, `[ipv6]:port`, `:port` (all addresses) or `unix:/absolute/path`. Port 0 is
 * any free port. Throws an error that says how to fix an invalid address.
 */
export function parseListenAddress(text: string): ListenAddress {
  if (text.startsWith(UNIX_PREFIX)) {
    const path = text.slice(UNIX_PREFIX.length)
    if (!path.startsWith('/')) {
      throw new Error(
        `listen address "${text}": the socket path is not absolute: write it from the root, as in unix:/run/weir/weir.sock`,
      )
    }
    return { type: 'unix', path }
  }
  const [, bracketed, plain, digits] =
    /^(?:\[([0-9a-fA-F:.]+)\]|([^:[\]]*)):([0-9]{1,5})$/.exec(text) ?? []
  const port = Number(digits)
  if (digits === undefined || port > PORT_MAX) {
    throw new Error(
      `listen address "${text}" is not valid: write host:port with a port from 0 to ${PORT_MAX}, as in 127.0.0.1:8080 or [::1]:8080, or unix:/path`,
    )
  }
  return { type: 'tcp', host: normalizeHost(bracketed ?? plain ?? ''), port }
}

/** The address of a further process: `offset` ports higher, or `admin-2.sock` for `admin.sock`. Port 0 stays. */
export function offsetListenAddress(address: string, offset: number): string {
  const parsed = parseListenAddress(address)
  if (offset === 0) return address
  if (parsed.type === 'tcp')
    return parsed.port === 0 ? address : address.replace(/\d+$/, `${parsed.port + offset}`)
  const { dir, name, ext } = parse(parsed.path)
  return UNIX_PREFIX + join(dir, `${name}-${offset + 1}${ext}`)
}

/**
 * Whether only this machine can connect. Other host names count as remote, because their address is
 * unknown.
 */
export function isLocalAddress(address: ListenAddress): boolean {
  return address.type === 'unix' || (isIP(address.host) > 0 && isLoopback(address.host))
}

/** Whether a connection has arrived at loopback, or at a Unix socket. */
export function arrivesLocally(socket?: { readonly localAddress?: string | undefined }): boolean {
  const address = socket?.localAddress
  return address === undefined || isLoopback(address)
}

function isLoopback(ip: string): boolean {
  return ip.startsWith('127.') || ip === '::1' || ip.startsWith('::ffff:127.')
}

/** Whether a server at `outer` also gets the connections to `inner`, as `:80` gets those to `10.0.0.1:80`. */
export function includesAddress(outer: string, inner: string): boolean {
  const [wide, narrow] = [parseListenAddress(outer), parseListenAddress(inner)]
  if (wide.type !== 'tcp' || narrow.type !== 'tcp') return false
  const hosts = [narrow.host, '::', ...(isIPv4(narrow.host) ? ['0.0.0.0'] : [])]
  return wide.port !== 0 && wide.port === narrow.port && hosts.includes(wide.host)
}

/** Maps each name to exactly one address, so that a server has one socket. */
function normalizeHost(name: string): string {
  if (name === '') return '::'
  return /^localhost\.?$/i.test(name) ? '127.0.0.1' : (canonicalAddress(name) ?? name)
}

/** A Fastify instance, or a server that listens like one. */
export interface Listener {
  /** Returns the URL. */
  listen(options: {
    readonly host?: string
    readonly port?: number
    readonly path?: string
    readonly exclusive?: boolean
  }): Promise<string>
}

/**
 * Starts a server. Returns where it listens: `http://host:port` with the port in use, or
 * `unix:/path`. The owner and group of a Unix socket may connect. The socket is removed when the
 * server closes.
 *
 * All workers of `node:cluster` share a shared server, and the process that starts them removes a
 * stale socket first. Other servers are exclusive, even in such a worker.
 */
export async function listen(app: Listener, address: string, isShared = false): Promise<string> {
  const parsed = parseListenAddress(address)
  const exclusive = !isShared
  if (parsed.type === 'tcp') return listenTcp(app, { ...parsed, exclusive })
  if (!isShared) await removeStaleSocket(parsed.path)
  await app.listen({ path: parsed.path, exclusive })
  await chmod(parsed.path, UNIX_SOCKET_MODE)
  return UNIX_PREFIX + parsed.path
}

/** Hosts without IPv6 have only IPv4 addresses, so `::` is `0.0.0.0` there. */
function listenTcp(
  app: Listener,
  address: { readonly host: string; readonly port: number; readonly exclusive: boolean },
): Promise<string> {
  const { host, port, exclusive } = address
  return app.listen({ host, port, exclusive }).catch((error: NodeJS.ErrnoException) => {
    if (host !== '::' || error.code !== 'EAFNOSUPPORT') throw error
    return app.listen({ host: '0.0.0.0', port, exclusive })
  })
}

/**
 * Prepares an address that several workers will share: removes a stale socket, and makes sure that
 * the port is free.
 *
 * @throws Error if a server cannot listen there
 */
export async function prepareAddress(address: string): Promise<void> {
  const server = createServer()
  await listen({ listen: (options) => openServer(server, options, 'tcp') }, address)
  await new Promise((resolve) => server.close(resolve))
}

/**
 * A socket file outlives a killed process. It is removed only if it is a socket and no process
 * listens.
 */
async function removeStaleSocket(path: string): Promise<void> {
  const found = await lstat(path).catch(ignoreMissingFile)
  if (found === undefined) return
  if (!found.isSocket()) {
    throw new Error(
      `listen address unix:${path}: this file exists and is not a socket; remove it or choose another path`,
    )
  }
  if (await isListening(path)) {
    const message = `listen address unix:${path}: another process listens on this socket; stop it or choose another path`
    throw Object.assign(new Error(message), { code: 'EADDRINUSE' })
  }
  await unlink(path).catch(ignoreMissingFile)
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const socket = connect(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ECONNREFUSED' || error.code === 'ENOENT') resolve(false)
      else reject(error)
    })
  })
}

function ignoreMissingFile(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
}
