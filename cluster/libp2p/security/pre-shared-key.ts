import { randomBytes } from 'node:crypto'

/** Three lines: the type, the encoding, and 32 random bytes in hexadecimal. */
const PRE_SHARED_KEY_FORMAT = /^\/key\/swarm\/psk\/1\.0\.0\/\r?\n\/base16\/\r?\n[0-9a-f]{64}\s*$/
const KEY_BYTES = 32

/**
 * Creates a key in the file format of libp2p's private networks. All nodes of a cluster share one.
 */
export function generatePreSharedKey(): Uint8Array {
  const hex = randomBytes(KEY_BYTES).toString('hex')
  return new TextEncoder().encode(`/key/swarm/psk/1.0.0/\n/base16/\n${hex}`)
}

/**
 * Returns the key in a key file, given as bytes and as text. Throws an error that describes the expected format,
 * and begins with `where`.
 *
 * The first node of a cluster derives its hashes from all bytes, also from line breaks. Therefore a file in the
 * standard format is returned as it is, and others are converted to it.
 */
export function toPreSharedKey(content: Buffer, text: string, where: string): Uint8Array {
  const isStandard = PRE_SHARED_KEY_FORMAT.test(content.toString('latin1'))
  const bytes = isStandard ? content : toStandardFormat(text)
  assertPreSharedKey(bytes, where)
  return bytes
}

/** Windows writes other line breaks. Some tools write capitals. */
function toStandardFormat(text: string): Buffer {
  const lines = text.replace(/\s*[\r\n]\s*/g, '\n').trimStart()
  return Buffer.from(lines.toLowerCase())
}

/** `where` names the source of the key in the error. The key itself never appears in it. */
export function assertPreSharedKey(bytes: Uint8Array, where: string): void {
  if (!PRE_SHARED_KEY_FORMAT.test(Buffer.from(bytes).toString('latin1'))) {
    throw new Error(
      `${where}: is not a pre-shared key; expected the lines "/key/swarm/psk/1.0.0/", "/base16/" and 64 hexadecimal digits, or one line of at least 32 random characters without spaces`,
    )
  }
}
