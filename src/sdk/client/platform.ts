interface Host {
  readonly process?: { readonly versions?: { readonly node?: string } }
  readonly navigator?: { readonly userAgent?: string }
}

const host: Host = globalThis

/** Node, Bun or Deno. Edge runtimes and Cloudflare Workers may imitate parts of `process`. */
export const isLikeNode =
  host.process?.versions?.node !== undefined && host.navigator?.userAgent !== 'Cloudflare-Workers'
