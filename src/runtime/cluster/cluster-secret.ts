import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { Logger } from 'pino'
import type { ClusterOptions } from '../../base/options/cluster-options.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'

export const CLUSTER_NAME = 'weir'

export async function readSecret(
  { secretFile }: ClusterOptions,
  log: Logger,
): Promise<Uint8Array | undefined> {
  if (secretFile === undefined) return undefined
  const derived = await secretOfPrivateKey(secretFile)
  if (derived !== undefined) return derived
  const { readPreSharedKey } = await import('../../../cluster/libp2p/security/pre-shared-key.ts')
  const secret = await readPreSharedKey(secretFile)
  const difference = differenceFromUsual(Buffer.from(secret).toString('latin1'))
  if (difference !== undefined) {
    log.warn(
      { event: 'secret_unusual', path: secretFile },
      `${secretFile} ${difference}, and nodes refuse each other if their files differ in one character. Copy this file unchanged to all nodes. Or replace it on all nodes, which changes the cluster's key: write it again with (umask 077; (cat '${secretFile}'; echo) | tr -s '[:space:]' '\\n' > new.key)`,
    )
  }
  return secret
}

/**
 * Derives the secret from a PEM private key, so that nodes that share a certificate need no other
 * secret. Undefined if the file has no private key.
 */
async function secretOfPrivateKey(file: string): Promise<Uint8Array | undefined> {
  const text = await readFile(file, 'latin1').catch(() => '')
  if (!text.includes('PRIVATE KEY-----')) return undefined
  const key = text.replace(/\s/g, '')
  const secret = createHash('sha256').update('weir cluster secret').update(key).digest('hex')
  return Buffer.from(`/key/swarm/psk/1.0.0/\n/base16/\n${secret}\n`)
}

/**
 * Says how the line ends of a secret file differ from the usual ones. They cannot be corrected
 * silently, because every character of the file affects where keys are placed.
 */
function differenceFromUsual(text: string): string | undefined {
  if (text.includes('\r')) return 'has the line ends of Windows'
  if (!text.endsWith('\n')) return 'has no line end after the key'
  return /\s\n$/.test(text) ? 'has more than one line end after the key' : undefined
}

/** Key of the hash that places keys. `secret`: the cluster's secret, or its name if it has none. */
export function deriveHashKey(secret: Uint8Array): KeyHash {
  const digest = createHash('sha256').update('weir key placement').update(secret).digest()
  return { hi: digest.readUInt32BE(0), lo: digest.readUInt32BE(4) }
}

/** Identifies the cluster in snapshots. It does not reveal the secret. */
export function clusterFingerprint(secret: Uint8Array): Uint8Array {
  return createHash('sha256').update('weir snapshot').update(secret).digest()
}
