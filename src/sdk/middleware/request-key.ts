import { createHash } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { CLIENT_PREFIX, canonicalAddress } from '../../rules/matching/ip-address.ts'
import { fittingKey, keyText } from '../client/keys.ts'
import { isPreflight } from '../guard/preflights.ts'
import type { AddressedRequest } from './proxy-trust.ts'

/**
 * The client's network, as `{ip/32,64}` in the key of a rule: an IPv4 address, or the /64 of an IPv6
 * address. For keys that contain more than the address. Undefined for a Unix socket.
 */
export function clientNetworkKey({ ip, socket }: AddressedRequest): string | undefined {
  const peer = socket?.remoteAddress ?? ''
  return canonicalAddress(ip ?? peer, CLIENT_PREFIX) ?? canonicalAddress(peer, CLIENT_PREFIX)
}

/**
 * The address of the request becomes the default key, so that a client has one limit in all apps. Other
 * addresses get one form: an app that listens on IPv6 sees IPv4 clients as `::ffff:192.0.2.1`.
 *
 * @throws WeirRequestError if the value is no id.
 */
export function normalizeKey(value: unknown, request: AddressedRequest): string {
  const key = keyText(value)
  const network = isOwnAddress(key, request) ? canonicalAddress(key, CLIENT_PREFIX) : undefined
  if (network !== undefined) return network
  if (isIP(key) === 6) return canonicalAddress(key) ?? key
  return fitKey(key)
}

/** Keys often come from clients, so long and empty ones must also be counted. */
export function fitKey(key: string): string {
  return fittingKey(key, sha256)
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}

function isOwnAddress(key: unknown, { ip, socket }: AddressedRequest): boolean {
  return key === (ip ?? socket?.remoteAddress)
}

/** See `isPreflight`. */
export function isPreflightRequest({ method, headers }: Partial<IncomingMessage>): boolean {
  if (headers?.origin === undefined) return false
  const header = (name: string) => headers[name]?.toString()
  return isPreflight({ method, header })
}
