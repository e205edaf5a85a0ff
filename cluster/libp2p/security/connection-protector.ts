import { randomBytes } from 'node:crypto'
import type { ConnectionProtector, MultiaddrConnection } from '@libp2p/interface'
import xsalsa20 from 'xsalsa20'
import type { AcceptedKeys } from './accepted-keys.ts'

const NONCE_BYTES = 24
/**
 * How the nonce of a node begins until it has started. A node with another key can read nothing else.
 * The other 16 bytes keep the nonce unique.
 */
const STARTING_MARK = Buffer.from('starting')
/** The first message of each dialler. */
const GREETING = Buffer.from('\x13/multistream/1.0.0\n')

type Keys = readonly [primary: Uint8Array, ...others: Uint8Array[]]

/**
 * Encrypts connections as libp2p's private networks do, but accepts several keys. The package
 * `@libp2p/pnet` cannot do that, and never frees its ciphers.
 *
 * In that protocol, each end sends a nonce and then encrypts all bytes with XSalsa20. It does not name
 * the key. But the dialler speaks first and always begins with the same message, so the other end can
 * try its keys. The bytes are the same as with one key, so a peer needs no support for this.
 */
export class KeyringProtector {
  readonly #keys: AcceptedKeys
  readonly #isStarting: () => boolean
  readonly #keyOfConnection = new WeakMap<MultiaddrConnection, Uint8Array>()

  /** `keys` has at least one key. */
  constructor(keys: AcceptedKeys, isStarting = () => false) {
    this.#keys = keys
    this.#isStarting = isStarting
  }

  /** The key of a connection whose handshake has ended. */
  keyOf(connection: MultiaddrConnection): Uint8Array | undefined {
    return this.#keyOfConnection.get(connection)
  }

  /** For the options of libp2p, whose timeouts for the handshake also cover the nonces. */
  readonly create = (): ConnectionProtector => ({
    protect: async (connection) => this.#protect(connection, this.#keys.all as Keys),
  })

  #protect(connection: MultiaddrConnection, keys: Keys): MultiaddrConnection {
    const ciphers = new ConnectionCiphers(connection)
    // The first use decides: a dialler writes first, and the other end reads first.
    const open = (nonce: Uint8Array, key: Uint8Array) => {
      const chosen = this.#keyOfConnection.get(connection) ?? key
      this.#keyOfConnection.set(connection, chosen)
      return ciphers.open(nonce, chosen)
    }
    // Only by this node's nonce does a dialler with another key know that a node has answered.
    let onNonceSent = (): void => undefined
    const nonceSent = new Promise<void>((resolve) => {
      onNonceSent = resolve
    })
    const nonce = randomBytes(NONCE_BYTES)
    if (this.#isStarting()) nonce.set(STARTING_MARK)
    return {
      ...connection,
      source: decrypt(connection.source, nonceSent, (head) => open(head, keyOf(head, keys))),
      sink: (plain) =>
        connection.sink(encrypt(plain, nonce, onNonceSent, () => open(nonce, keys[0]))),
    }
  }
}

/** `head`: the first bytes that a node has sent on a connection. */
export function isOfStartingNode(head: Uint8Array): boolean {
  return STARTING_MARK.equals(head.subarray(0, STARTING_MARK.length))
}

type Chunks = Parameters<MultiaddrConnection['sink']>[0]
type Cipher = ReturnType<typeof xsalsa20>
/** Encrypts or decrypts the next bytes of one direction. */
type Crypt = (bytes: Uint8Array) => Uint8Array

/**
 * Finalises the ciphers of a connection when its socket closes. All ciphers of a process share one small
 * memory, which the garbage collector does not free. The end of a stream cannot tell when to do it,
 * because libp2p abandons the streams of a failed handshake.
 */
class ConnectionCiphers {
  readonly #ciphers: Cipher[] = []
  #closedMs: number | undefined

  /** A transport reports the end of a connection only by setting its time. */
  constructor({ timeline }: MultiaddrConnection) {
    this.#closedMs = timeline.close
    Object.defineProperty(timeline, 'close', {
      configurable: true,
      enumerable: true,
      get: () => this.#closedMs,
      set: (closedMs: number) => {
        this.#closedMs = closedMs
        for (const cipher of this.#ciphers.splice(0)) cipher.finalize()
      },
    })
  }

  open(head: Uint8Array, key: Uint8Array): Crypt {
    this.#assertOpen()
    const cipher = createCipher(head, key)
    this.#ciphers.push(cipher)
    return (bytes) => {
      this.#assertOpen()
      return cipher.update(bytes)
    }
  }

  #assertOpen(): void {
    if (this.#closedMs !== undefined) throw new Error('the connection is closed')
  }
}

async function* encrypt(
  plain: Chunks,
  nonce: Uint8Array,
  onNonceSent: () => void,
  open: () => Crypt,
): AsyncGenerator<Uint8Array> {
  try {
    yield nonce
  } finally {
    onNonceSent()
  }
  let crypt: Crypt | undefined
  for await (const chunk of plain) {
    crypt ??= open()
    yield crypt(chunk.subarray())
  }
}

/** Begins after `start`. `open` gets the nonce and at least the greeting. */
async function* decrypt(
  encrypted: Chunks,
  start: Promise<void>,
  open: (head: Buffer) => Crypt,
): AsyncGenerator<Uint8Array> {
  await start
  let head = Buffer.alloc(0)
  let crypt: Crypt | undefined
  for await (const chunk of encrypted) {
    if (crypt !== undefined) {
      yield crypt(chunk.subarray())
      continue
    }
    head = Buffer.concat([head, chunk.subarray()])
    if (head.length < NONCE_BYTES + GREETING.length) continue
    crypt = open(head)
    yield crypt(head.subarray(NONCE_BYTES))
  }
}

/**
 * Throws if no key fits. libp2p would take the random bytes for a length, and often wait for more until its
 * timeout. By then the other node would have joined nodes that have the same wrong key.
 */
function keyOf(head: Buffer, keys: Keys): Uint8Array {
  const found = keys.find((key) => {
    const cipher = createCipher(head, key)
    const plain = cipher.update(head.subarray(NONCE_BYTES, NONCE_BYTES + GREETING.length))
    cipher.finalize()
    return GREETING.equals(plain)
  })
  if (found === undefined) throw new Error('the other end has another cluster key')
  return found
}

/** `head` begins with the nonce. The third line of a key file has the key. */
function createCipher(head: Uint8Array, keyFile: Uint8Array): Cipher {
  const [, , hex = ''] = Buffer.from(keyFile).toString('latin1').split(/\s+/)
  return xsalsa20(head.subarray(0, NONCE_BYTES), Buffer.from(hex, 'hex'))
}
