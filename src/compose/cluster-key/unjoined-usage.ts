import { readFile } from 'node:fs/promises'
import { ignoreMissingFile, removeFile, replaceFile } from '../../base/data-file.ts'
import { decodeCounts, encodeCounts } from '../../control/backups/backup-format.ts'
import type { CountsByText } from '../../core/limiter/restore/rehash-counts.ts'
import type { HashSecrets } from '../../runtime/cluster/hash-secrets.ts'

const VERSION = 1

interface Content {
  readonly version: number
  readonly cluster: string
  readonly texts: readonly string[]
  /** As in a backup, in base64. */
  readonly counts: string
}

/**
 * The file with what a node has admitted while its cluster key may have been wrong. Unlike a snapshot, it has
 * the texts of the keys, so it fits every cluster key.
 */
export class UnjoinedUsage {
  readonly path: string
  readonly #cluster: string

  constructor(snapshotFile: string, { clusterFingerprint }: HashSecrets) {
    this.path = `${snapshotFile}-unjoined`
    this.#cluster = Buffer.from(clusterFingerprint).toString('hex')
  }

  /** Undefined without a file. `hasSameKey`: the key has not been corrected since. */
  async read(): Promise<(CountsByText & { readonly hasSameKey: boolean }) | undefined> {
    const text = await readFile(this.path, 'utf8').catch(ignoreMissingFile)
    if (text === undefined) return undefined
    const { version, cluster, texts, counts }: Content = JSON.parse(text)
    if (version !== VERSION || !texts.every((one) => typeof one === 'string'))
      throw new Error('it has another format')
    const hasSameKey = cluster === this.#cluster
    return { texts, counts: decodeCounts(Buffer.from(counts, 'base64')), hasSameKey }
  }

  write({ texts, counts }: CountsByText): Promise<void> {
    const encoded = encodeCounts(counts).toString('base64')
    const content: Content = { version: VERSION, cluster: this.#cluster, texts, counts: encoded }
    return replaceFile(this.path, (handle) => handle.writeFile(JSON.stringify(content)))
  }

  remove(): Promise<void> {
    return removeFile(this.path)
  }
}
