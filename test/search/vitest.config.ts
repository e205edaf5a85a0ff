import { defineConfig } from 'vitest/config'
import { compiledSources } from '../support/compiled-sources.ts'

export default defineConfig({
  plugins: [compiledSources],
  // With a thread, a worker is one process, which the command can end if an experiment hangs.
  test: { include: ['test/search/worker.ts'], pool: 'threads', testTimeout: 0 },
})
