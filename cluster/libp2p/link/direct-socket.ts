import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from 'node:tls'
import type { Connection, Stream } from '@libp2p/interface'
import { DIRECT_SOCKET_TIMEOUT_MS } from '../resource-limits.ts'
import { encodeFrame, FrameDecoder } from './frame-codec.ts'
import { type SharedPort, TOKEN_BYTES } from './shared-port.ts'

const KEY_BYTES = 32

/**
 * ChaCha20-Poly1305 is also the cipher of Noise. Of the ciphers of TLS 1.3, it is the one that can
 * be used for the lifetime of a link without a new key. The pre-shared key is combined with a key
 * exchange, so recorded traffic stays secret even if the pre-shared key is disclosed later.
 */
export const TLS_OPTIONS = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_CHACHA20_POLY1305_SHA256:PSK',
} as const

/**
 * Opens a direct TLS socket between two peers that are already connected by libp2p. Both ends call
 * this function, each with its end of one stream, which is closed at the end.
 *
 * On each side, a frame passes through about ten promises in libp2p's layers and a cipher in
 * JavaScript. A TLS socket of Node takes a third of that time. libp2p therefore only finds and
 * authenticates peers, controls gossipsub, and carries one invitation: a token for this node's libp2p
 * port (`SharedPort`), and a key for this socket.
 *
 * Rejects if the socket is not open in time. The caller then uses a libp2p stream.
 */
export async function openDirectSocket(
  connection: Connection,
  stream: Stream,
  port: SharedPort,
): Promise<TLSSocket> {
  const signal = AbortSignal.timeout(DIRECT_SOCKET_TIMEOUT_MS)
  signal.addEventListener('abort', () => stream.abort(signal.reason))
  // The node that accepted the connection also accepts the socket, because its port is known to be
  // reachable.
  return connection.direction === 'inbound'
    ? acceptDirectSocket(stream, port, signal)
    : connectDirectSocket(connection, stream, signal)
}

async function acceptDirectSocket(
  stream: Stream,
  port: SharedPort,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const token = randomBytes(TOKEN_BYTES)
  const key = randomBytes(KEY_BYTES)
  const incomingSocket = port.acceptSocket(token, signal)
  // If the invitation does not arrive, no socket arrives either, and the wait times out.
  stream.sink([encodeFrame(Buffer.concat([token, key]))]).catch(() => undefined)
  const socket = await incomingSocket
  // The peer finishes its side of the handshake slightly earlier and relies on this side, so the
  // handshake has its own timeout.
  const options = {
    ...TLS_OPTIONS,
    pskCallback: () => key,
    handshakeTimeout: DIRECT_SOCKET_TIMEOUT_MS,
  }
  return new Promise((resolve, reject) => {
    const server = createTlsServer(options, resolve)
    server.on('tlsClientError', (error) => {
      socket.destroy()
      reject(error)
    })
    server.emit('connection', socket)
  })
}

async function connectDirectSocket(
  connection: Connection,
  stream: Stream,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const invitation = await readFirstFrame(stream)
  const { host, port } = connection.remoteAddr.toOptions()
  const socket = connect({ host, port, noDelay: true })
  // Errors are reported by the awaited events, and later by TLS.
  socket.on('error', () => undefined)
  try {
    await once(socket, 'connect', { signal })
    socket.write(invitation.subarray(0, TOKEN_BYTES))
    const secure = connectTls({ ...TLS_OPTIONS, ...PSK_ONLY, socket, pskCallback })
    await once(secure, 'secureConnect', { signal })
    return secure
  } catch (error) {
    socket.destroy()
    throw error
  }

  /** libp2p has verified the peer's identity. TLS only requires a non-empty one. */
  function pskCallback() {
    return { psk: invitation.subarray(TOKEN_BYTES), identity: 'peer' }
  }
}

/**
 * A TLS server may ignore the pre-shared key and present a certificate instead. Such a server is an
 * attacker without the key, whatever its certificate says. TLS checks the certificate only in this
 * case, so the check always fails.
 */
export const PSK_ONLY = {
  ca: [],
  rejectUnauthorized: true,
  checkServerIdentity: () => new Error('the peer does not know the key'),
}

async function readFirstFrame({ source }: Stream): Promise<Uint8Array> {
  const decoder = new FrameDecoder(TOKEN_BYTES + KEY_BYTES)
  for await (const chunk of source) {
    for (const frame of decoder.decode(chunk.subarray())) return frame
  }
  throw new Error('the peer ended the stream without a word')
}
