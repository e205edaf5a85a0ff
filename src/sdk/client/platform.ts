interface Host {
  readonly process?: {
    readonly versions?: { readonly node?: string }
    readonly env?: Readonly<Record<string, string | undefined>>
  }
  readonly navigator?: { readonly userAgent?: string }
}

const host: Host = globalThis

/** Node, Bun or Deno. Edge runtimes and Cloudflare Workers may imitate parts of `process`. */
export const isLikeNode =
  host.process?.versions?.node !== undefined && host.navigator?.userAgent !== 'Cloudflare-Workers'

/** A variable of the environment. Undefined also on a host that has no `process`, or forbids to read it, as Deno can. */
export function readVariable(name: string): string | undefined {
  try {
    return host.process?.env?.[name]
  } catch {
    return undefined
  }
}
