import { createHash, randomBytes } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { type Keyring, keyringOf } from './keyring.ts'
import { isKeyringText, parseKeyring } from './keyring-format.ts'

/** A file in PEM may have many certificates beside its private key. */
export const SECRET_FILE_BYTES_MAX = 1024 * 1024

/** As for access tokens. */
const LINE_LENGTH_MIN = 32

/** Base64 can begin with a slash too, but has no dot or hyphen. */
const PATH = /^(?:[.~]+\/|\/(?:run|etc|var|mnt)\/|\/[\w/]*[.-][\w/.-]*$)/

type Chunks = AsyncIterable<Buffer>

export interface SecretFile {
  /** `key`: a file of `weir keygen`, or one line of random text. `pem`: a private key, such as that of a certificate. */
  readonly format: 'keyring' | 'key' | 'pem'
  readonly keyring: Keyring
}

/**
 * `content`: its bytes, if they do not come from the path.
 *
 * @throws Error that names the file, and says what is wrong with it. It never quotes the file.
 */
export async function readSecretFile(path: string, content?: Chunks): Promise<SecretFile> {
  const where = `pre-shared key file ${path}`
  const bytes = await readAtMost(content ?? createReadStream(path)).catch((cause) => {
    throw new Error(`${where}: cannot be read`, { cause })
  })
  if (bytes === undefined) {
    throw new Error(
      `${where}: is larger than 1 MiB: name the file that "weir keygen" or "weir keyring" has written`,
    )
  }
  return parseSecret(bytes, where, `keyring ${path}`)
}

/**
 * The cluster key in a variable: the text of a secret file, or one line.
 *
 * @throws Error that says what is wrong with it. It never quotes the text.
 */
export async function readSecretText(text: string): Promise<SecretFile> {
  const where = 'the cluster key in the option secret'
  if (PATH.test(text) || existsSync(text))
    throw new Error(`${where}: is a path: give it as secretFile`)
  if (!text.includes('\n') && text.length < LINE_LENGTH_MIN) {
    throw new Error(
      `${where}: has fewer than ${LINE_LENGTH_MIN} characters, so it could be guessed: create one with "openssl rand -hex 32"`,
    )
  }
  // A shell removes the last line end of a file.
  return parseSecret(Buffer.from(`${text}\n`), where, where)
}

async function parseSecret(bytes: Buffer, where: string, ofKeyring: string): Promise<SecretFile> {
  const { assertPreSharedKey, toPreSharedKey } = await import(
    '../../../../cluster/libp2p/security/pre-shared-key.ts'
  )
  const text = decode(bytes)
  const conversion = describeConversion(text)
  if (conversion !== undefined) throw new Error(`${where}: ${conversion}`)
  if (isKeyringText(text)) {
    const keyring = parseKeyring(text, ofKeyring)
    for (const key of keyring.keys) assertPreSharedKey(key.bytes, `${ofKeyring}, key ${key.id}`)
    return { format: 'keyring', keyring }
  }
  const derived = secretOfPrivateKey(bytes.toString('latin1')) ?? secretOfPrivateKey(text)
  if (derived !== undefined) return { format: 'pem', keyring: keyringOf(derived) }
  const key = keyOfLine(text.trim()) ?? toPreSharedKey(bytes, text, where)
  return { format: 'key', keyring: keyringOf(key) }
}

/** A random text, as a secret store creates it. The last line of a key file is the same key as that file. */
function keyOfLine(line: string): Uint8Array | undefined {
  if (/^[\da-f]{64}$/i.test(line)) return keyFileOf(Buffer.from(line, 'hex'))
  const isRandomText = line.length >= LINE_LENGTH_MIN && /^[!-~]+$/.test(line)
  return isRandomText && !SECRET_MARK.test(line) ? keyOfText(line) : undefined
}

function keyOfText(text: string): Uint8Array {
  return keyFileOf(createHash('sha256').update('weir cluster secret').update(text).digest())
}

/**
 * A secret file is stored data, and its text determines its key. So this must not change: unlike
 * `decodeText`, it replaces invalid bytes, and reads UTF-16 without a mark by its first zero.
 */
function decode(bytes: Uint8Array): string {
  const [first, second] = bytes
  const isLittleEndian = (first === 0xff && second === 0xfe) || (first !== 0 && second === 0)
  const isBigEndian = (first === 0xfe && second === 0xff) || (first === 0 && second !== 0)
  const encoding = isLittleEndian ? 'utf-16le' : isBigEndian ? 'utf-16be' : 'utf-8'
  return new TextDecoder(encoding).decode(bytes)
}

const SECRET_MARK = /weir keyring|\/key\/swarm\/psk\/|PRIVATE KEY-----/
const JOINED_LINES =
  /^["']?(?:(?:#.{0,200})?weir keyring.{0,200}hashes |\/key\/swarm\/.{0,40}\/base16\/).*$/

/**
 * What a secret store or a shell has done to the file. It is not undone, because nodes of earlier
 * releases could not read the same file.
 */
function describeConversion(text: string): string | undefined {
  if (/^[\w\s+/=-]+$/.test(text) && SECRET_MARK.test(decode(Buffer.from(text, 'base64'))))
    return 'is in base64: decode it with "base64 -d". In a Secret of Kubernetes, base64 belongs under "data", not "stringData"'
  if (JOINED_LINES.test(text.trim()))
    return 'has lost its line ends, and is on one line: copy the file again with all of them. In a shell, put it in double quotes'
  if (/^["'](?:weir keyring|\/key\/swarm\/)/.test(text)) return 'is in quotes: remove them'
  return undefined
}

/** Undefined if there are more than `SECRET_FILE_BYTES_MAX`. */
async function readAtMost(content: Chunks): Promise<Buffer | undefined> {
  let bytes = Buffer.alloc(0)
  for await (const chunk of content) {
    bytes = Buffer.concat([bytes, chunk])
    if (bytes.length > SECRET_FILE_BYTES_MAX) return undefined
  }
  return bytes
}

/**
 * Derives the secret from a PEM private key, so that nodes that share a certificate need no other
 * secret. Undefined if the file has no private key.
 */
function secretOfPrivateKey(text: string): Uint8Array | undefined {
  if (!text.includes('PRIVATE KEY-----')) return undefined
  return keyOfText(text.replace(/\s/g, ''))
}

/** The keyring of a cluster that no other node can join. */
export function randomKeyring(): Keyring {
  return keyringOf(keyFileOf(randomBytes(32)))
}

function keyFileOf(secret: Buffer): Uint8Array {
  return Buffer.from(`/key/swarm/psk/1.0.0/\n/base16/\n${secret.toString('hex')}\n`)
}
