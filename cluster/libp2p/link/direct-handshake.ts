import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import {
  connect as connectTls,
  createSecureContext,
  createServer as createTlsServer,
  type SecureContext,
  type Server,
  type TLSSocket,
} from 'node:tls'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import type { PrivateKey, PublicKey } from '@libp2p/interface'
import { peerIdFromPublicKey } from '@libp2p/peer-id'
import { internId, type NodeId } from '../../../crdt/node-id.ts'
import { OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION } from '../../wire/protocol-version.ts'
import { DIRECT_HANDSHAKE_TIMEOUT_MS } from '../resource-limits.ts'
import { TOKEN_BYTES } from './shared-port.ts'

type Role = 'dialler' | 'acceptor'

/** Who is at the other end of a socket. */
export interface Greeting {
  readonly peer: NodeId
  /** The highest version of the protocol that both ends support. */
  readonly version: number
}

/** A greeting has the oldest and the newest version of its sender, its public key, and a signature. */
const [VERSIONS_BYTES, PUBLIC_KEY_BYTES, SIGNATURE_BYTES] = [2, 32, 64]
const GREETING_BYTES = VERSIONS_BYTES + PUBLIC_KEY_BYTES + SIGNATURE_BYTES
/** The key exchange of Noise. */
const KEY_EXCHANGE = { ecdhCurve: 'X25519' }

/**
 * ChaCha20-Poly1305 is also the cipher of Noise. Of the ciphers of TLS 1.3, it is the one that can
 * be used for the lifetime of a link without a new key. The pre-shared key is combined with a key
 * exchange, so recorded traffic stays secret even if the pre-shared key is disclosed later.
 */
const TLS_OPTIONS = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_CHACHA20_POLY1305_SHA256:PSK',
} as const

/**
 * A TLS server may ignore the pre-shared key and present a certificate instead. Such a server is an
 * attacker without the key, whatever its certificate says. TLS checks the certificate only in this
 * case, so the check always fails.
 */
const PSK_ONLY = {
  ca: [],
  rejectUnauthorized: true,
  checkServerIdentity: () => new Error('the peer does not know the key'),
}

/**
 * Secures a TCP socket and identifies its ends, without a connection of libp2p. That takes a tenth
 * of the processor time.
 *
 * TLS proves that both ends have the cluster's secret and name. Each end then signs a value that is
 * unique to this TLS session (RFC 9266) with its identity, so a greeting is useless on another socket.
 */
export class DirectHandshake {
  /** The first bytes on such a socket; see `SharedPort`. */
  readonly token: Buffer
  readonly secret: Uint8Array | undefined
  readonly #key: Buffer
  readonly #identity: PrivateKey
  #context: SecureContext | undefined
  #server: Server | undefined
  readonly #onAccepted: (socket: TLSSocket) => void

  /** `onAccepted` gets each socket of `accept` whose other end has the secret. */
  constructor(
    { identity, secret, topic }: DirectHandshakeOptions,
    onAccepted: (socket: TLSSocket) => void,
  ) {
    const derive = (purpose: string) =>
      createHmac('sha256', secret ?? new Uint8Array())
        .update(`weir link ${purpose} ${topic}`)
        .digest()
    // libp2p reads the first bytes as a length that is too large, so a wrong token is refused at once.
    this.token = derive('token').subarray(0, TOKEN_BYTES).fill(0xff, 0, 2)
    this.secret = secret
    this.#key = derive('key')
    this.#identity = identity
    this.#onAccepted = onAccepted
  }

  /** Rejects if the other end does not know this handshake, or has another secret. */
  async connect(socket: Socket, signal: AbortSignal): Promise<TLSSocket> {
    this.#context ??= createSecureContext({ ...TLS_OPTIONS, ...PSK_ONLY, ...KEY_EXCHANGE })
    socket.write(this.token)
    const pskCallback = () => ({ psk: this.#key, identity: 'peer' })
    const secure = connectTls({ ...PSK_ONLY, secureContext: this.#context, socket, pskCallback })
    // The awaited events report errors, and later the channel does.
    secure.on('error', () => undefined)
    await once(secure, 'secureConnect', { signal })
    return secure
  }

  /** `socket` has sent the token. */
  accept(socket: Socket): void {
    const options = { pskCallback: () => this.#key, handshakeTimeout: DIRECT_HANDSHAKE_TIMEOUT_MS }
    this.#server ??= createTlsServer({ ...TLS_OPTIONS, ...KEY_EXCHANGE, ...options }, (secure) => {
      secure.on('error', () => undefined)
      this.#onAccepted(secure)
    }).on('tlsClientError', (_error, failed) => failed.destroy())
    this.#server.emit('connection', socket)
  }

  /** What this node sends in this role. */
  async greeting(socket: TLSSocket, role: Role): Promise<Buffer> {
    const versions = Uint8Array.of(OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION)
    const signature = await this.#identity.sign(signedBytes(socket, role, versions))
    return Buffer.concat([versions, this.#identity.publicKey.raw, signature])
  }

  /** Reads the greeting of the other end, which has this role. Rejects if it is not valid. */
  async readGreeting(socket: TLSSocket, role: Role): Promise<Greeting> {
    const bytes = await readBytes(socket, GREETING_BYTES)
    const versions = bytes.subarray(0, VERSIONS_BYTES)
    const key = publicKeyFromRaw(new Uint8Array(bytes.subarray(VERSIONS_BYTES, -SIGNATURE_BYTES)))
    if (!(await key.verify(signedBytes(socket, role, versions), bytes.subarray(-SIGNATURE_BYTES))))
      throw new Error('the peer does not have the identity that it names')
    const [oldest = 0, newest = 0] = versions
    const version = Math.min(newest, PROTOCOL_VERSION)
    if (version < Math.max(oldest, OLDEST_PROTOCOL_VERSION))
      throw new Error('the peer supports no version of the protocol that this node knows')
    // The package of the key is newer than this one, which declares the same key slightly differently.
    return { peer: internId(peerIdFromPublicKey(key as PublicKey).toString()), version }
  }
}

export interface DirectHandshakeOptions {
  readonly identity: PrivateKey
  /** One of the cluster's pre-shared keys. Absent if all nodes are on one host. */
  readonly secret: Uint8Array | undefined
  readonly topic: string
}

function signedBytes(socket: TLSSocket, role: Role, versions: Uint8Array): Buffer {
  const session = socket.exportKeyingMaterial(32, 'EXPORTER-Channel-Binding', Buffer.alloc(0))
  return Buffer.concat([Buffer.from(`weir link ${role}`), versions, session])
}

/** Reads exactly this many bytes, and leaves the others in the socket. Rejects if it closes before. */
export function readBytes(socket: Socket, count: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const read = () => {
      const bytes: Buffer | null = socket.read(count)
      if (bytes === null && !socket.destroyed) return
      socket.off('readable', read).off('close', read)
      if (bytes?.length === count) resolve(bytes)
      else reject(new Error('the socket has closed during the handshake'))
    }
    socket.on('readable', read).on('close', read)
    read()
  })
}
