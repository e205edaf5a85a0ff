import { createRequire } from 'node:module'

/**
 * The release of Weir that runs, for example `0.2.0`. scripts/bundle.mjs replaces this module by one
 * that knows the number.
 */
export function currentRelease(): string {
  const manifest: unknown = createRequire(import.meta.url)('weir/package.json')
  return (manifest as { readonly version: string }).version
}
