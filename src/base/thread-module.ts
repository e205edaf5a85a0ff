import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { isSea } from './runtime.ts'

/**
 * The module with which a thread starts. Threads cannot read the modules in the executable file, so
 * they get its text. In place of its own URL, which `createRequire` does not accept, it uses that of
 * the executable file.
 *
 * `path` and `base` are separate, because bundlers take `new URL` with a literal for a file to copy,
 * and webpack then fails to minify it.
 */
export function threadModule(path: string, base: string): URL {
  const url = new URL(path, base)
  if (!isSea()) return url
  const ownUrl = JSON.stringify(pathToFileURL(process.execPath).href)
  const text = readFileSync(url, 'utf8').replaceAll('import.meta.url', ownUrl)
  return new URL(`data:text/javascript,${encodeURIComponent(text)}`)
}
