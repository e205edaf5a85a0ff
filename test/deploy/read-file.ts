import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../bench/harness/weir-process.ts'

/** A text file of the repository, by its path from the top. */
export function readRepositoryFile(path: string): string {
  return readFileSync(join(root, path), 'utf8')
}
