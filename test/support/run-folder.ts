import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/**
 * Gives a run of Vitest its own temporary directory, and removes it at the end. So nothing stays behind,
 * not even the files of a killed program. What later runs use again belongs in `~/.cache/weir-bench`.
 */
export function setup(): () => void {
  const outer = tmpdir()
  // The name is short, because the path of a Unix socket has at most 103 bytes.
  const folder = mkdtempSync(join(outer, 'weir'))
  // Like /tmp, because the workers of nginx run as another user.
  chmodSync(folder, 0o1777)
  process.env.TMPDIR = folder
  const remove = () => {
    process.env.TMPDIR = outer
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  }
  // After Ctrl+C, Vitest exits without calling the returned function.
  process.once('exit', remove)
  return remove
}
