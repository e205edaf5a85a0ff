import { open, readdir } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { SNAPSHOT_HEADER_BYTES } from '../../../cluster/wire/snapshot.ts'
import { LimitIds } from '../../control/managed/limit-ids.ts'
import type { HashesTest } from '../../runtime/cluster/keyring/line-ends.ts'
import type { NodeSettings } from '../node-settings.ts'

/** One test for each stored file whose header names its hashes. Files in use come before those that were set aside. */
export async function readStoredHashes({
  cluster,
  snapshotFile,
  limitsFile,
}: NodeSettings): Promise<HashesTest[]> {
  if (!cluster || (cluster.secret ?? cluster.secretFile) === undefined) return []
  const paths = [snapshotFile, limitsFile].filter((path) => path !== undefined)
  const asides = await Promise.all(paths.map(listAsides))
  const heads = await Promise.all([...paths, ...asides.flat()].map(readHead))
  return heads
    .filter((head) => head !== undefined)
    .map(
      (head) => (hashes) =>
        head.includes(Buffer.from(hashes.clusterFingerprint)) ||
        head.includes(new LimitIds(hashes).secretName),
    )
}

async function listAsides(path: string): Promise<string[]> {
  const names = await readdir(dirname(path)).catch(() => [])
  const asides = names.filter((name) => name.startsWith(`${basename(path)}.`))
  return asides.sort().map((name) => join(dirname(path), name))
}

/** The reader of a file reports why it cannot be used. */
async function readHead(path: string): Promise<Buffer | undefined> {
  const handle = await open(path).catch(() => undefined)
  const read = await handle?.read(Buffer.alloc(SNAPSHOT_HEADER_BYTES)).catch(() => undefined)
  await handle?.close()
  return read?.buffer
}
