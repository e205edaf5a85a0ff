import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { canonicalAddress } from '../../rules/matching/ip-address.ts'
import type { Client } from '../client/client.ts'
import { PROXY_HEADERS, UntrustedProxies } from '../guard/untrusted-proxy.ts'
import type { Warnings } from './warnings.ts'

export interface AddressedRequest {
  /** Express and Fastify read it from the headers of the proxies that the app trusts. */
  readonly ip?: string | undefined
  readonly socket?: { readonly remoteAddress?: string | undefined }
  readonly headers?: IncomingMessage['headers']
}

/** Addresses for documentation (RFC 5737), which no network has. */
const UNKNOWN_PROXY = '192.0.2.1'
const INVENTED_CLIENT = '198.51.100.1'
/** More than the number of proxies that an app of Express may trust. */
const HOPS = 20

const SETTING =
  'set "trust proxy" in Express, or "trustProxy" in Fastify, to the networks of your proxies'

/** Checks whether the app trusts the right proxies. Otherwise `request.ip` is useless for limits. */
export class ProxyTrust {
  readonly #warnings: Warnings
  readonly #proxies: UntrustedProxies
  #trustsEveryAddress: boolean | undefined

  constructor(limiter: Pick<Client, 'noteUntrustedProxy'>, warnings: Warnings) {
    this.#proxies = new UntrustedProxies(limiter, warnings, SETTING)
    this.#warnings = warnings
  }

  /**
   * Returns false if `request.ip` may be the address of a proxy, or invented by the client. Then it
   * also reports that.
   */
  isClientAddress(request: AddressedRequest): boolean {
    const { headers } = request
    if (!PROXY_HEADERS.some((name) => headers?.[name] !== undefined)) return true
    const proxy = untrustedProxy(request)
    if (proxy !== undefined) {
      this.#proxies.examine(request, proxy, (name) => headers?.[name])
      return false
    }
    this.#trustsEveryAddress ??= trustsEveryAddress(request)
    if (!this.#trustsEveryAddress) return true
    this.#warnings.once(
      `The app trusts every address as a proxy. Unless your proxy replaces X-Forwarded-For, clients can avoid limits with invented addresses: ${SETTING}.`,
    )
    return false
  }

  /** Call it for a request without a key. `isDefaultKey` is false if a function of the app gives the key. */
  warnWithoutAddress({ ip, socket }: AddressedRequest, rule: string, isDefaultKey: boolean): void {
    // A closed connection has no address either.
    const { remoteAddress, destroyed } = (socket ?? {}) as Partial<Socket>
    const isUnixSocket = remoteAddress === undefined && destroyed === false
    if (!isUnixSocket || (!isDefaultKey && ip !== undefined)) return
    const effect = isDefaultKey ? 'So it has no key' : 'If "key" needs the address, it has no key'
    const text = `A request has no client address, as on a Unix socket. ${effect} for the rule "${rule}": let your proxy send X-Forwarded-For, and set "trust proxy" to 1 in Express, or "trustProxy" to (_, hop) => hop === 0 in Fastify. Or count something else with the option "key".`
    if (isDefaultKey) this.#warnings.everyMinute(text, 'no address')
    else this.#warnings.once(text, 'no address')
  }
}

/** Undefined if the address of the request is that of its client, as far as the headers say. */
function untrustedProxy({ ip, socket, headers }: AddressedRequest): string | undefined {
  const peer = socket?.remoteAddress
  if (peer === undefined || (ip ?? peer) !== peer) return undefined
  const nearestClient = `${headers?.['x-forwarded-for'] ?? ''}`.split(',').at(-1) ?? ''
  return canonicalAddress(nearestClient) === canonicalAddress(peer) ? undefined : peer
}

/** Asks the framework for the client of a request from an unknown proxy. */
function trustsEveryAddress(request: AddressedRequest): boolean {
  const socket = { remoteAddress: UNKNOWN_PROXY }
  const headers = { 'x-forwarded-for': INVENTED_CLIENT + `, ${UNKNOWN_PROXY}`.repeat(HOPS) }
  const probe: AddressedRequest = Object.create(request, {
    // Fastify reads `raw`, and Express the request itself.
    raw: { value: { socket, connection: socket, headers } },
    socket: { value: socket },
    connection: { value: socket },
    headers: { value: headers },
  })
  return probe.ip === INVENTED_CLIENT
}
