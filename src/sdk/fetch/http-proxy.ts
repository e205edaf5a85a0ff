import { isLoopbackHost } from '../client/http/endpoint.ts'
import { readVariable } from '../client/platform.ts'
import type { Fetch } from './uncached-fetch.ts'

// Bun and Deno send every request to the proxy of `HTTP_PROXY`, and so does Node with `NODE_USE_ENV_PROXY`.
// They make no exception for loopback, although a proxy would take that address for its own machine.

/** Where Node keeps what sends the requests of `fetch`. */
const DISPATCHER = Symbol.for('undici.globalDispatcher.2')

interface Host {
  readonly Bun?: unknown
  readonly Deno?: {
    createHttpClient?(options: object): unknown
    readonly permissions?: { querySync?(permission: object): { readonly state: string } }
  }
  readonly [DISPATCHER]?: object
}

const host = globalThis as Host

/** The global `fetch` for one node. Requests to this machine pass no proxy, if the runtime permits that. */
export function directFetch(origin: string): Fetch {
  const address = new URL(origin)
  const optionsOf = canBypass(address) ? bypassOf(address) : undefined
  return (url, init) => fetch(url, Object.assign(init, optionsOf?.()))
}

/** The way around the proxy in Deno has no TLS: it would send the access token in plain text. */
function canBypass({ hostname, protocol }: URL): boolean {
  return isLoopbackHost(hostname) && (host.Deno === undefined || protocol === 'http:')
}

/** Returns a function for the options of `fetch` that avoid the proxy. Each runtime has its own. */
function bypassOf(address: URL): () => object | undefined {
  if (host.Bun !== undefined) return () => ({ proxy: false })
  if (host.Deno !== undefined) return bypassOfDeno(address)
  let dispatcher: unknown
  return () => {
    // An application can turn the proxy on at any time.
    const Agent = proxyAgentOfNode()
    if (Agent === undefined) return undefined
    dispatcher ??= new Agent({ noProxy: '*' })
    return { dispatcher }
  }
}

/** Deno cannot turn its proxy off, but it can connect to a fixed address in its place. */
function bypassOfDeno(address: URL): () => object | undefined {
  if (mayReadVariables() && proxyVariableOf(address) === undefined) return () => undefined
  const hostname = address.hostname.replace(/^\[|\]$/g, '')
  const port = Number(address.port) || 80
  let client: unknown
  return () => {
    client ??= host.Deno?.createHttpClient?.({ proxy: { transport: 'tcp', hostname, port } })
    return { client }
  }
}

/** The class of Node's dispatcher, if that follows the variables. */
function proxyAgentOfNode(): (new (options: { noProxy: string }) => unknown) | undefined {
  const Agent = host[DISPATCHER]?.constructor
  return Agent?.name === 'EnvHttpProxyAgent' ? (Agent as never) : undefined
}

/** Without the permission, Deno would stop the program to ask for it. */
function mayReadVariables(): boolean {
  return (host.Deno?.permissions?.querySync?.({ name: 'env' }).state ?? 'granted') === 'granted'
}

/** The name of the variable that has a proxy for this address, unless `NO_PROXY` lists its host. */
function proxyVariableOf({ protocol, hostname }: URL): string | undefined {
  const excepted = (readVariable('no_proxy') || readVariable('NO_PROXY'))?.split(/[\s,]+/)
  if (excepted?.includes(hostname) || excepted?.includes('*')) return undefined
  return [`${protocol.slice(0, -1)}_proxy`, 'all_proxy']
    .flatMap((name) => [name, name.toUpperCase()])
    .find((name) => readVariable(name))
}

/** What to do about failed requests to this node, if they may have gone to a proxy. */
export function proxyAdvice(origin: string, hasOwnFetch: boolean): string | undefined {
  const address = new URL(origin)
  const followsVariables = (host.Bun ?? host.Deno ?? proxyAgentOfNode()) !== undefined
  if (!followsVariables || (!hasOwnFetch && canBypass(address))) return undefined
  const advice = `fetch may send the checks to that proxy: add ${address.hostname} to NO_PROXY.`
  if (!mayReadVariables()) {
    return `If ${address.protocol.slice(0, -1).toUpperCase()}_PROXY is set, ${advice}`
  }
  const name = proxyVariableOf(address)
  return name && `${name} is set, so ${advice}`
}
