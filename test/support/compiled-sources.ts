import { dirname, join, relative, resolve } from 'node:path'
import type { Plugin } from 'vitest/config'

const repository = resolve(import.meta.dirname, '../..')

const PRODUCT = /^(crdt|cluster|src|sim)\/.*\.ts$/

/**
 * Lets tests import the product from the compiler's output, which must be fresh. Node then loads it
 * directly, and Vitest need not compile a thousand files again.
 */
export const compiledSources: Plugin = {
  name: 'compiled-sources',
  enforce: 'pre',
  config: () => ({
    test: { server: { deps: { external: [/\/dist\/(crdt|cluster|src|sim)\//] } } },
  }),
  resolveId(specifier, importer) {
    if (importer === undefined || !specifier.startsWith('.')) return undefined
    const path = relative(repository, resolve(dirname(importer), specifier))
    return PRODUCT.test(path) ? join(repository, 'dist', path.replace(/ts$/, 'js')) : undefined
  },
}
