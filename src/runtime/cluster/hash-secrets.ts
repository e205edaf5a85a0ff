import { createHash } from 'node:crypto'
import type { KeyHash } from '../../core/limiter/key-hash.ts'

/**
 * What all hashes of a cluster depend on. They stay when its key changes, because counts and limits
 * are stored under these hashes. They do not reveal the key, and do not let a node join.
 */
export interface HashSecrets {
  /** Key of the hash that places keys. */
  readonly hashKey: KeyHash
  /** 32 bytes for the ids of limits that are set at run time. */
  readonly limitIdSecret: Uint8Array
  /** 32 bytes that identify the cluster in stored files. They do not reveal the other values. */
  readonly clusterFingerprint: Uint8Array
}

const [HASH_KEY_BYTES, DIGEST_BYTES] = [8, 32]
export const HASH_SECRETS_BYTES = HASH_KEY_BYTES + 2 * DIGEST_BYTES

/** `secret`: the first key of the cluster, or its name if it has none. */
export function deriveHashSecrets(secret: Uint8Array): HashSecrets {
  const derive = (purpose: string) => createHash('sha256').update(purpose).update(secret).digest()
  const hashKey = derive('weir key placement').subarray(0, HASH_KEY_BYTES)
  return decodeHashSecrets(
    Buffer.concat([hashKey, derive('weir limit ids'), derive('weir snapshot')]),
  )
}

export function encodeHashSecrets(secrets: HashSecrets): Buffer {
  const hashKey = Buffer.alloc(HASH_KEY_BYTES)
  hashKey.writeUInt32BE(secrets.hashKey.hi, 0)
  hashKey.writeUInt32BE(secrets.hashKey.lo, 4)
  return Buffer.concat([hashKey, secrets.limitIdSecret, secrets.clusterFingerprint])
}

export function isSameHashes(a: HashSecrets, b: HashSecrets): boolean {
  return encodeHashSecrets(a).equals(encodeHashSecrets(b))
}

/** `bytes` has the length `HASH_SECRETS_BYTES`. */
export function decodeHashSecrets(bytes: Buffer): HashSecrets {
  return {
    hashKey: { hi: bytes.readUInt32BE(0), lo: bytes.readUInt32BE(4) },
    limitIdSecret: bytes.subarray(HASH_KEY_BYTES, -DIGEST_BYTES),
    clusterFingerprint: bytes.subarray(-DIGEST_BYTES),
  }
}
