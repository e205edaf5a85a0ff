import { readFileSync } from 'node:fs'

/** Node has no function for this limit. Other systems than Linux let it have many files. */
export function openFilesMax(): number {
  try {
    const [, files] =
      /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? []
    return Number(files ?? Number.POSITIVE_INFINITY)
  } catch {
    return Number.POSITIVE_INFINITY
  }
}
