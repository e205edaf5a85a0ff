// Named imports would fail on a runtime that lacks them, before it is told that it is not supported.
import nodeModule from 'node:module'
import { fileURLToPath } from 'node:url'
import { isSea } from '../base/runtime.ts'

/**
 * The cache is written after this time. By then a node has answered checks, and V8 has not yet
 * dropped the functions that only the start needs.
 */
const STORE_AFTER_MS = 20_000

/**
 * Keeps what V8 has compiled for the next start, which then needs a fifth less processor time.
 * Has no effect if the folder cannot be written. `NODE_COMPILE_CACHE` chooses another one. The
 * executable file keeps code only if this variable is set.
 *
 * A module is stored only once, and only with the functions that have run. Other commands would
 * store it without most functions that a node needs. So nodes use a separate folder.
 */
export function keepCompiledCode(isNode: boolean): void {
  // The cache is next to the program, so it is as well protected as the program. In a folder for
  // temporary files, other users could replace the code.
  const folder = new URL(`../cache/${isNode ? 'node' : 'commands'}`, import.meta.url)
  if (!isSea()) nodeModule.enableCompileCache?.(fileURLToPath(folder))
  setTimeout(() => nodeModule.flushCompileCache?.(), STORE_AFTER_MS).unref()
}
