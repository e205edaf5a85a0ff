import { deriveHashSecrets, type HashSecrets } from '../hash-secrets.ts'
import { clusterKeyOf, type Keyring, keyringOf } from './keyring.ts'
import type { SecretFile } from './secret-file.ts'

// A key is the same with any line ends. But the hashes of a cluster come from all bytes of its first secret
// file, and counts cannot move to other hashes. So each copy of a key stands for all hashes that its other
// copies give, and a node uses those of its stored data or of its cluster.

export type HashesTest = (hashes: HashSecrets) => boolean

const LINE_ENDS = ['\n', '\r\n']
/** Copies with up to this many blank characters after the key are found. Each further one takes four times as long. */
const TAIL_LENGTH_MAX = 4

/** The file's keyring with the first of its possible hashes that passes the test. */
export function withHashes(
  { format, keyring }: SecretFile,
  isWanted: HashesTest,
): Keyring | undefined {
  if (isWanted(keyring.hashSecrets)) return keyring
  const [first = keyring.primary, ...later] = keyring.keys
  const findCopy = () => copiesOf(first.bytes).find((copy) => isWanted(deriveHashSecrets(copy)))
  if (format === 'key') {
    const copy = findCopy()
    return copy && keyringOf(copy)
  }
  const hashSecrets = keyring.otherHashes?.find(isWanted)
  if (hashSecrets === undefined) return undefined
  // Direct links and reservation ids depend on the bytes, too.
  const key = clusterKeyOf(findCopy() ?? first.bytes)
  const primary = keyring.primary.id === first.id ? key : keyring.primary
  return { ...keyring, hashSecrets, keys: [key, ...later], primary }
}

/** The hashes of the usual other copies of a key. Its keyring lists them, because it outlives the key. */
export function hashesOfUsualCopies(key: Uint8Array): HashSecrets[] {
  return LINE_ENDS.flatMap((end) => ['', end].map((tail) => copyOf(key, end, tail)))
    .filter((copy) => !copy.equals(key))
    .map(deriveHashSecrets)
}

/** The ids under which nodes may report this key. */
export function idsOfCopies(key: Uint8Array): ReadonlySet<string> {
  return new Set(copiesOf(key).map((copy) => clusterKeyOf(copy).id))
}

/** The shortest come first. */
function copiesOf(key: Uint8Array): Buffer[] {
  const tails = ['']
  for (const tail of tails)
    if (tail.length < TAIL_LENGTH_MAX) tails.push(...[...'\n\r \t'].map((blank) => tail + blank))
  return tails.flatMap((tail) => LINE_ENDS.map((end) => copyOf(key, end, tail)))
}

function copyOf(key: Uint8Array, lineEnd: string, tail: string): Buffer {
  return Buffer.from(Buffer.from(key).toString('latin1').trim().split(/\s+/).join(lineEnd) + tail)
}
