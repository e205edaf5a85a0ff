import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { repository } from './planted-tree.ts'
import type { TreeFile } from './tidy-rules.ts'

const NOT_OURS = new Set(['node_modules', '.venv'])
/** Commands write these into the root. Deeper folders with such names have sources. */
const WRITTEN = new Set(['dist', 'coverage', 'failures', 'release', 'report', '.git', '.weir'])
const TEXT = /\.(ts|mjs|js|json|ya?ml|md|sh|lua|grit|toml|conf|cfg)$|(^|\/)[^.]+$|(^|\/)\.\w+$/

/** The text files in a folder of the repository, at any depth. The root is `''`. */
export function filesUnder(folder: string): TreeFile[] {
  return readdirSync(join(repository, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = folder === '' ? entry.name : `${folder}/${entry.name}`
    if (NOT_OURS.has(entry.name) || WRITTEN.has(path)) return []
    if (entry.isDirectory()) return filesUnder(path)
    if (!entry.isFile() || !TEXT.test(path)) return []
    return [{ path, text: readFileSync(join(repository, path), 'utf8') }]
  })
}
