import { existsSync } from 'node:fs'
import { homedir } from 'node:os'

const HOME = /^(?:~|\$HOME|\$\{HOME\})(?=\/|$)/

/**
 * Replaces `~` at the start of a path, which shells only replace at the start of a word, and not in
 * files. A folder named `~` that release 0.1.0 has created stays in use.
 */
export function expandHome(path: string): string {
  return HOME.test(path) && !existsSync(path) ? path.replace(HOME, () => homedir()) : path
}
