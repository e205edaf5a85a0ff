import type { FileHandle } from 'node:fs/promises'
import { SNAPSHOT_HEADER_BYTES } from '../../../cluster/wire/snapshot.ts'
import { addName, DataFile, openIfExists } from '../../base/data-file.ts'

const CHUNK_BYTES = 256 * 1024

/** The file with the snapshot of a node. After a crash, it has the old snapshot or the new one. */
export class SnapshotFile extends DataFile {
  /** Where the snapshot before the present one is. */
  get formerPath(): string {
    return `${this.path}.former`
  }

  /**
   * Replaces the file. The header is written last, because it depends on the whole body.
   * `beforeReplacing` runs when the new snapshot is complete, and the old one still has its name.
   */
  replace(
    body: AsyncIterable<Uint8Array>,
    header: () => Uint8Array,
    beforeReplacing: () => Promise<void>,
  ): Promise<void> {
    return this.write(async (handle) => {
      await handle.appendFile(Buffer.alloc(SNAPSHOT_HEADER_BYTES))
      for await (const chunk of body) await handle.appendFile(chunk)
      await writeAt(handle, 0, header())
      await beforeReplacing()
      // The new snapshot matters more than its spare.
      await addName(this.path, this.formerPath).catch(() => undefined)
    })
  }
}

/** Reads a file in chunks. Each chunk is valid only during `onChunk`. False if there is no file. */
export async function readChunks(
  path: string,
  onChunk: (chunk: Uint8Array) => void,
): Promise<boolean> {
  const handle = await openIfExists(path)
  if (handle === undefined) return false
  try {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    for (;;) {
      const { bytesRead } = await handle.read(chunk, 0, chunk.length, null)
      if (bytesRead === 0) return true
      onChunk(chunk.subarray(0, bytesRead))
    }
  } finally {
    await handle.close()
  }
}

async function writeAt(handle: FileHandle, offset: number, bytes: Uint8Array): Promise<void> {
  for (let written = 0; written < bytes.length;) {
    const { bytesWritten } = await handle.write(
      bytes,
      written,
      bytes.length - written,
      offset + written,
    )
    written += bytesWritten
  }
}
