import { type FileHandle, open, rm } from 'node:fs/promises'
import { SNAPSHOT_HEADER_BYTES } from '../../../cluster/wire/snapshot.ts'
import { DATA_FILE_MODE, DataFile, openIfExists } from '../../base/data-file.ts'

const CHUNK_BYTES = 256 * 1024

/**
 * A file that is replaced atomically. The new content is written to a temporary file, which is
 * renamed when all of it is on the disk. After a crash of the process or of the machine, the file
 * is the old or the new one.
 */
export class SnapshotFile extends DataFile {
  /**
   * Reads the file in chunks. Each chunk is valid only during `onChunk`. False if there is no file.
   */
  async read(onChunk: (chunk: Uint8Array) => void): Promise<boolean> {
    const handle = await openIfExists(this.path)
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

  /** Replaces the file. The header is written last, because it depends on the whole body. */
  async replace(body: AsyncIterable<Uint8Array>, header: () => Uint8Array): Promise<void> {
    try {
      const handle = await open(this.temporaryPath, 'w', DATA_FILE_MODE)
      try {
        await handle.appendFile(Buffer.alloc(SNAPSHOT_HEADER_BYTES))
        for await (const chunk of body) await handle.appendFile(chunk)
        await writeAt(handle, 0, header())
        await handle.sync()
      } finally {
        await handle.close()
      }
      await this.replaceByTemporary()
    } catch (error) {
      // The disk may be full, so the temporary file must not stay.
      await rm(this.temporaryPath, { force: true }).catch(() => undefined)
      throw error
    }
  }
}

async function writeAt(handle: FileHandle, offset: number, bytes: Uint8Array): Promise<void> {
  for (let written = 0; written < bytes.length; ) {
    const { bytesWritten } = await handle.write(
      bytes,
      written,
      bytes.length - written,
      offset + written,
    )
    written += bytesWritten
  }
}
