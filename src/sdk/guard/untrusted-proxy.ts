import type { Client } from '../client/client.ts'
import { addressKey } from '../client/keys.ts'
import type { WarningLog } from '../client/warning-log.ts'
import type { HeaderOf } from './cors-headers.ts'

/** A request with one of these headers comes from a proxy, or pretends to. */
export const PROXY_HEADERS = [
  'x-forwarded-for',
  'forwarded',
  'x-real-ip',
  'x-forwarded-proto',
  'via',
]

/** The keys of addresses that no stranger on the internet has: private, shared, loopback and link-local. */
const PRIVATE_KEY =
  /^(?:(?:10|127|169\.254|192\.168|172\.(?:1[6-9]|2\d|3[01])|100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\.|::\/|f(?:[cd][\da-f]|e[89ab])[\da-f]:)/

/** A request counts once, however many limits it has. */
const counted = new WeakSet<object>()

/** Whether the key is made of the address, so that all clients of a proxy would share it. */
export function hasAddress(key: string, address: string): boolean {
  if (key.includes('/64')) return key.includes(addressKey(address) ?? address)
  return key.includes(address.startsWith('::ffff:') ? address.slice(7) : address)
}

/** Tells the log and the nodes if the address that a limit counts is that of a proxy. */
export class UntrustedProxies {
  readonly #limiter: Pick<Client, 'noteUntrustedProxy'>
  readonly #warnings: WarningLog
  readonly #remedy: string

  /** `remedy` names the setting of the framework. */
  constructor(limiter: Pick<Client, 'noteUntrustedProxy'>, warnings: WarningLog, remedy: string) {
    this.#limiter = limiter
    this.#warnings = warnings
    this.#remedy = remedy
  }

  /** Anyone can send the header of a proxy, so only a private address reaches the metric and its alert. */
  examine(request: object, address: string, header: HeaderOf): void {
    let fields: string | undefined
    for (const name of PROXY_HEADERS) {
      const value = header(name) ?? undefined
      if (value !== undefined) fields = `${fields ?? ''} ${value}`
    }
    const key = fields === undefined ? undefined : addressKey(address)
    if (key === undefined || fields?.split(/[\s,;="]+/).some((one) => addressKey(one) === key))
      return
    const isPrivate = PRIVATE_KEY.test(key)
    this.#warnings.once(
      `A request from ${address} has the header of a proxy, but the app gets no other address from it. If it is your proxy, all its clients share one limit: let it send X-Forwarded-For, and ${this.#remedy}.`,
      isPrivate ? 'private proxy' : 'public proxy',
    )
    if (!isPrivate || counted.has(request)) return
    counted.add(request)
    this.#limiter.noteUntrustedProxy?.()
  }
}
