import { readFileSync } from 'node:fs'

/** A file of format 1, which `test/compatibility/backups.test.ts` describes. It never changes. */
export const SAMPLE_BACKUP = readFileSync(
  new URL('../../compatibility/backups/format-1.backup', import.meta.url),
)
