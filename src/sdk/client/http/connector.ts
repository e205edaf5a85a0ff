import { connect, isIP, type OnReadOpts, Socket, type TcpNetConnectOpts } from 'node:net'
import { createSecureContext, type SecureContext, connect as tlsConnect } from 'node:tls'
import { type Endpoint, isLoopbackHost } from './endpoint.ts'
import { lookupWithMemory } from './name-lookup.ts'

/** The TLS files of the client, as text in PEM. */
export interface ClientTls {
  /** The authority of the node's certificate. */
  readonly ca?: string
  /** The certificate and key of the client, for a node that requires one. */
  readonly cert?: string
  readonly key?: string
}

/**
 * What a socket has read, until it is parsed. All sockets can share it, because they are read one
 * after the other. Without it, each read would allocate as much.
 */
const received = Buffer.allocUnsafeSlow(64 * 1024)

/**
 * No connection takes a request after this time. Otherwise a busy one would stay with a node that a
 * proxy or a Service has removed.
 */
const CONNECTION_AGE_MS_MAX = 15_000
/** Connections end up to this much sooner, so that they are not all replaced at once. */
const AGE_SPREAD_MS = 3_000

/** For how long one connection may take requests. */
export interface Lifetime {
  readonly endMs: number
  readonly generation: number
}

/** Opens connections to one address. */
export class Connector {
  /** The header fields of every request, each with its line end. */
  readonly headerLines: string
  /** Emitted by a socket when it can be used. */
  readonly readyEvent: 'connect' | 'secureConnect'
  /** Whether a socket first looks up a name. It then emits `lookup`. */
  readonly hasName: boolean
  /** Whether the node is on this machine, so that a connection takes no round trips. */
  readonly isLocal: boolean
  readonly #socketPath: string | undefined
  readonly #address: TcpNetConnectOpts
  readonly #tls: ClientTls
  #secureContext: SecureContext | undefined
  #generation = 0

  constructor({ origin, socketPath }: Endpoint, tls: ClientTls = {}, token?: string) {
    const { protocol, host, hostname, port } = new URL(origin)
    const isSecure = protocol === 'https:'
    const tokenLine = token === undefined ? '' : `authorization: Bearer ${token}\r\n`
    this.headerLines = `host: ${host}\r\n${tokenLine}`
    this.readyEvent = isSecure ? 'secureConnect' : 'connect'
    // An IPv6 address has brackets in a URL.
    const address = hostname.replace(/^\[|\]$/g, '')
    this.hasName = socketPath === undefined && isIP(address) === 0
    this.isLocal = isLoopbackHost(hostname)
    this.#socketPath = socketPath
    this.#address = {
      host: address,
      port: Number(port) || (isSecure ? 443 : 80),
      noDelay: true,
      lookup: lookupWithMemory(),
    }
    this.#tls = tls
  }

  /** For a connection that has opened now. */
  beginLifetime(nowMs: number): Lifetime {
    const endMs = nowMs + CONNECTION_AGE_MS_MAX - Math.random() * AGE_SPREAD_MS
    return { endMs, generation: this.#generation }
  }

  allows({ endMs, generation }: Lifetime, nowMs: number): boolean {
    return nowMs < endMs && generation === this.#generation
  }

  /** A kept connection has failed. Gives up all open ones, unless that was done since it opened. */
  distrust({ generation }: Lifetime): void {
    if (generation === this.#generation) this.#generation += 1
  }

  /** The socket emits all errors, also those of the TLS files. The bytes for `onData` are valid until it returns. */
  open(onData: (bytes: Buffer) => void): Socket {
    const onread: OnReadOpts = {
      buffer: received,
      callback: (length) => {
        onData(received.subarray(0, length))
        return true
      },
    }
    if (this.#socketPath !== undefined) return connect({ path: this.#socketPath, onread })
    if (this.readyEvent === 'connect') return connect({ ...this.#address, onread })
    try {
      this.#secureContext ??= createSecureContext(this.#tls)
    } catch (error) {
      return new Socket().destroy(error as Error)
    }
    const options = {
      ...this.#address,
      onread,
      secureContext: this.#secureContext,
      // Not for an address: RFC 6066, section 3.
      servername: this.hasName ? this.#address.host : '',
      ALPNProtocols: ['http/1.1'],
    }
    return tlsConnect(options).setNoDelay(true)
  }
}
