import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { type Mistake, quote } from '../../base/documents/diagnostic.ts'
import { decodeWithFaults } from '../../base/documents/text-encoding.ts'
import { YAML_BYTES_MAX } from '../../base/documents/yaml-document.ts'

/** Limits for a wrong folder, such as `/`, whose files are then no configuration. */
const FILES_MAX = 1_000
const FOLDERS_DEEP_MAX = 8

/**
 * The files that can belong to a configuration, in the order of their names. In a folder these are
 * all except copies, also in folders inside it. Names that begin with a dot are the links of a
 * ConfigMap or the files of an editor. If `path` or a folder cannot be read, reading it like a file
 * reports the error.
 */
export async function listConfigFiles(path: string, depth = 0): Promise<string[]> {
  const names = (await isDirectory(path)) ? await readdir(path).catch(() => undefined) : undefined
  if (names === undefined) return [path]
  const files: string[] = []
  for (const name of names.sort()) {
    if (name.startsWith('.')) continue
    const inside = join(path, name)
    const isFolder = !isYaml(name) && depth < FOLDERS_DEEP_MAX && (await isDirectory(inside))
    if (isFolder) files.push(...(await listConfigFiles(inside, depth + 1)))
    else if (!COPY.test(name)) files.push(inside)
    if (files.length > FILES_MAX) break
  }
  return files
}

/** Copies of editors and of people, such as `a.yaml.bak`, and texts with examples. */
const COPY = /~$|^#|\.(?:bak|old|orig|save|sw[a-p]|te?mp|md|markdown|rst|adoc|html?)$/i

/** Such as `b.yaml.txt` or `b.yaml.off`. An editor may have added the ending, or a person. */
const AFTER_YAML = /(\.ya?ml).+$/i

interface SkippedFile {
  readonly file: string
  readonly message: string
}

/**
 * Those of the files that have limits. Files with another ending than that of YAML can be notes, so
 * they must have a domain.
 */
export async function selectConfigFiles(
  path: string,
  files: readonly string[],
): Promise<{ readonly selected: readonly string[]; readonly skipped: readonly SkippedFile[] }> {
  const selected: string[] = []
  const skipped: SkippedFile[] = []
  for (const file of files) {
    const name = basename(file)
    if (file === path || isYaml(file)) selected.push(file)
    else if (!(await hasDomain(file))) continue
    else if (!AFTER_YAML.test(name)) selected.push(file)
    else {
      const message = `has limits, but its name continues after the ending of YAML: rename it to ${quote(name.replace(AFTER_YAML, '$1'))}, or let it end in .bak to leave it out`
      skipped.push({ file, message })
    }
  }
  return { selected, skipped }
}

async function hasDomain(file: string): Promise<boolean> {
  const stats = await stat(file).catch(() => undefined)
  if (stats?.isFile() !== true || stats.size > YAML_BYTES_MAX) return false
  const text = await readFile(file).then(decodeWithFaults, () => '')
  return /^[\s{]*(["']?)domain\1\s*:/m.test(text)
}

/**
 * Returns an error if the limits of a folder cannot be exactly in these files: there are too many,
 * or none although the folder has others. An empty folder has no limits.
 */
export async function findFolderMistake(
  path: string,
  files: readonly string[],
): Promise<Mistake | undefined> {
  if (files.length > FILES_MAX) {
    const message = `has more than ${FILES_MAX} files: name the folder of the limits, or use larger files`
    return { code: 'too_long', message }
  }
  if (files.length > 0) return undefined
  const others = await readdir(path, { withFileTypes: true }).catch(() => [])
  const other = others.find((entry) => !entry.name.startsWith('.') && !entry.isDirectory())
  if (other === undefined) return undefined
  const message = `has no file with limits: ${quote(other.name)} needs a name such as limits.yaml, and a line such as "domain: shop"`
  return { code: 'file_unreadable', message }
}

function isYaml(name: string): boolean {
  return /\.ya?ml$/i.test(name)
}

async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory()
  } catch {
    return false
  }
}
