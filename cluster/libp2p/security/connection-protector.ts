import { randomBytes } from 'node:crypto'
import type { ConnectionProtector, MultiaddrConnection } from '@libp2p/interface'
import { type ProtectorComponents, preSharedKey } from '@libp2p/pnet'
import xsalsa20 from 'xsalsa20'
import type { AcceptedKeys } from './accepted-keys.ts'

const NONCE_BYTES = 24
/** The first message of each dialler. */
const GREETING = Buffer.from('\x13/multistream/1.0.0\n')

type Keys = readonly [primary: Uint8Array, ...others: Uint8Array[]]

/**
 * Encrypts connections as libp2p's private networks do, but accepts several keys.
 *
 * In that protocol, each end sends a nonce and then encrypts all bytes with XSalsa20. It does not name
 * the key. But the dialler speaks first and always begins with the same message, so the other end can
 * try its keys. The bytes are the same as with one key, so a peer needs no support for this.
 */
export class KeyringProtector {
  readonly #keys: AcceptedKeys
  readonly #keyOfConnection = new WeakMap<MultiaddrConnection, Uint8Array>()

  /** `keys` has at least one key. */
  constructor(keys: AcceptedKeys) {
    this.#keys = keys
  }

  /** The key of a connection whose handshake has ended. */
  keyOf(connection: MultiaddrConnection): Uint8Array | undefined {
    return this.#keyOfConnection.get(connection)
  }

  /** For the options of libp2p. */
  readonly create = (components: ProtectorComponents): ConnectionProtector => ({
    protect: async (connection, options) => {
      const keys = this.#keys.all as Keys
      if (keys.length > 1) return this.#protectWithAny(connection, keys)
      this.#keyOfConnection.set(connection, keys[0])
      return preSharedKey({ psk: keys[0] })(components).protect(connection, options)
    },
  })

  /** libp2p's timeouts for the handshake also cover the nonces. */
  #protectWithAny(connection: MultiaddrConnection, keys: Keys): MultiaddrConnection {
    // The first use decides: a dialler writes first, and the other end reads first.
    const choose = (key: Uint8Array) => {
      const chosen = this.#keyOfConnection.get(connection) ?? key
      this.#keyOfConnection.set(connection, chosen)
      return chosen
    }
    return {
      ...connection,
      // With an unknown key, the handshake fails as it does with a single wrong one.
      source: decrypt(connection.source, (head) => choose(findKey(keys, head) ?? keys[0])),
      sink: (plain) => connection.sink(encrypt(plain, () => choose(keys[0]))),
    }
  }
}

type Chunks = Parameters<MultiaddrConnection['sink']>[0]
type Cipher = ReturnType<typeof xsalsa20>

async function* encrypt(plain: Chunks, chooseKey: () => Uint8Array): AsyncGenerator<Uint8Array> {
  const nonce = randomBytes(NONCE_BYTES)
  yield nonce
  let cipher: Cipher | undefined
  try {
    for await (const chunk of plain) {
      cipher ??= createCipher(nonce, chooseKey())
      yield cipher.update(chunk.subarray())
    }
  } finally {
    cipher?.finalize()
  }
}

/** `chooseKey` gets the nonce and at least the greeting. */
async function* decrypt(
  encrypted: Chunks,
  chooseKey: (head: Buffer) => Uint8Array,
): AsyncGenerator<Uint8Array> {
  let head = Buffer.alloc(0)
  let cipher: Cipher | undefined
  try {
    for await (const chunk of encrypted) {
      if (cipher !== undefined) {
        yield cipher.update(chunk.subarray())
        continue
      }
      head = Buffer.concat([head, chunk.subarray()])
      if (head.length < NONCE_BYTES + GREETING.length) continue
      cipher = createCipher(head, chooseKey(head))
      yield cipher.update(head.subarray(NONCE_BYTES))
    }
  } finally {
    cipher?.finalize()
  }
}

function findKey(keys: Keys, head: Buffer): Uint8Array | undefined {
  return keys.find((key) => {
    const cipher = createCipher(head, key)
    const plain = cipher.update(head.subarray(NONCE_BYTES, NONCE_BYTES + GREETING.length))
    cipher.finalize()
    return GREETING.equals(plain)
  })
}

/** `head` begins with the nonce. The third line of a key file has the key. */
function createCipher(head: Uint8Array, keyFile: Uint8Array): Cipher {
  const [, , hex = ''] = Buffer.from(keyFile).toString('latin1').split(/\s+/)
  return xsalsa20(head.subarray(0, NONCE_BYTES), Buffer.from(hex, 'hex'))
}
