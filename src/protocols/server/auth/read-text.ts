import { readFile } from 'node:fs/promises'
import { encodingOf } from '../../../base/documents/text-encoding.ts'

/** Reads a text file. PowerShell and editors of Windows write UTF-16 or a byte-order mark. */
export async function readText(file: string): Promise<string> {
  const bytes = await readFile(file)
  return new TextDecoder(encodingOf(bytes)).decode(bytes)
}
