export type Fetch = (url: string, init: RequestInit) => Promise<Response>

/**
 * Returns a `fetch` whose requests reach the node each time. Next.js replaces the global `fetch` with
 * one that also caches POST, so all later checks of a key would get its first answer.
 *
 * `cache: 'no-store'` does not help: `fetchCache = 'force-cache'` overrides it, `'only-cache'` throws
 * on it, and so does workerd before the compatibility date 2024-11-11. Other hosts ignore the field
 * `next`. With `internal`, Next.js passes the request on, as it does with its own.
 */
export function uncachedFetch(send: Fetch): Fetch {
  return (url, init) => {
    // In a build, Next.js must see `revalidate: 0`. It then does not prerender the route, which
    // would be served without any check.
    const next = { revalidate: 0, internal: !isBuildOfNext() }
    return send(url, Object.assign({ next }, init))
  }
}

/** Only Next.js gets to the variable: Workers have no `process`, and Deno needs a permission. */
function isBuildOfNext(): boolean {
  const host: { process?: { env?: { NEXT_PHASE?: string | undefined } } } = globalThis as object
  const isPatched = '__nextPatched' in (globalThis.fetch ?? {})
  return isPatched && host.process?.env?.NEXT_PHASE === 'phase-production-build'
}
