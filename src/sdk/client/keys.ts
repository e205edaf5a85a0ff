import {
  type DescriptorValues,
  descriptorText,
  type Id,
  idText,
} from '../../base/descriptor-values.ts'
import { KEY_BYTES_MAX } from '../../core/limiter/check.ts'
import { WeirRequestError } from './request-error.ts'

/** Returns the SHA-256 of the UTF-8 bytes of a text, in hexadecimal digits. */
export type Sha256 = (text: string) => string

/** A character has up to 3 bytes, so shorter keys need not be measured. */
export const SHORT_LENGTH_MAX = Math.floor(KEY_BYTES_MAX / 3)
const encoder = new TextEncoder()
const room = new Uint8Array(KEY_BYTES_MAX)

/** @throws WeirRequestError if the value is no id. As text, many users would share it. */
export function keyText(value: unknown): string {
  const text = idText(value)
  if (text === undefined) throw noId('invalid_key', 'the key', value)
  return text
}

type Texts = Readonly<Record<string, string>> | undefined

/**
 * Returns the same object if it has only text. `null`, as from an empty column, is no value.
 *
 * @throws WeirRequestError for a value that is neither an id nor a date.
 */
export function descriptorTexts(values: DescriptorValues | undefined): Texts {
  let texts: Record<string, unknown> | undefined
  for (const name in values) {
    const value = values[name]
    if (typeof value === 'string') continue
    const text = descriptorText(value)
    if (typeof text !== 'string' && value !== null && value !== undefined) {
      throw noId('invalid_request', `the descriptor "${name}"`, value)
    }
    texts ??= { ...values }
    if (typeof text === 'string') texts[name] = text
    else delete texts[name]
  }
  return (texts ?? values) as Texts
}

function noId(code: string, subject: string, value: unknown): WeirRequestError {
  const detail = `${subject} is ${kindOf(value)}: use text, a number, or an id with a text form, such as an ObjectId`
  return new WeirRequestError(code, detail, 400)
}

/** Objects can have secrets, so their content is not shown. */
function kindOf(value: unknown): string {
  if (Object(value) !== value) return String(value)
  const name: unknown = Object.getPrototypeOf(value)?.constructor?.name ?? 'Object'
  if (name === 'Object') return 'a plain object'
  return name === 'Array' ? 'a list' : `a ${name}`
}

/** The text of an id, or its hash if it is empty or too long. A missing key stays, so that the node reports it. */
export function fittingKey(id: Id, sha256: Sha256): string {
  if (id === undefined) return id
  const key = typeof id === 'string' ? id : keyText(id)
  const fits =
    key.length <= SHORT_LENGTH_MAX ? key !== '' : encoder.encodeInto(key, room).read === key.length
  return fits ? key : `sha256:${sha256(key)}`
}

const OCTET = '(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)'
const IPV4 = new RegExp(`^((?:${OCTET}\\.){3}${OCTET})(?::\\w*)?$`)
/** What a socket reports for a client with IPv4. It needs no further parsing. */
const SOCKET_IPV4 = new RegExp(`^(?:::ffff:)?((?:${OCTET}\\.){3}${OCTET})$`)
/** The first group is an address of IPv6. Without brackets, a port is certain only after a complete one. */
const IPV6_WITH_PORT = [
  /^\[([^\]]*)\](?::\w*)?$/,
  /^((?:[\da-f]{1,4}:){7}[\da-f]{1,4}):\d+$/i,
  /^([\da-f:]+:\d+(?:\.\d+){3}):\d+$/i,
]
const IPV6 = /^([\da-f:.]+)(?:%[\w.:-]+)?$/i
/** The longest address with brackets, a zone and a port is far shorter. */
const ADDRESS_LENGTH_MAX = 256

/**
 * The key for the address of a client, as `{ip/32,64}` in a rule and the middleware write it:
 * `203.0.113.7/32`, or the network `2001:db8::/64`. The address can have a port, brackets and a zone.
 * Returns undefined if the text is no address.
 */
export function addressKey(address: string | null | undefined): string | undefined {
  if (typeof address !== 'string' || address.length > ADDRESS_LENGTH_MAX) return undefined
  const usual = SOCKET_IPV4.exec(address)?.[1]
  if (usual !== undefined) return `${usual}/32`
  const text = address.trim()
  const bare = IPV6_WITH_PORT.map((form) => form.exec(text)?.[1]).find(Boolean) ?? text
  const ipv4 = IPV4.exec(bare)?.[1]
  if (ipv4 !== undefined) return `${ipv4}/32`
  // `::203.0.113.7` is an old notation for an address of IPv4.
  const ipv6 = IPV6.exec(bare)?.[1]?.replace(/^::(?=\d+\.)/, '::ffff:')
  const groups = ipv6 === undefined ? undefined : groupsOf(ipv6)
  if (groups === undefined) return undefined
  if (groups.slice(0, 6).join(':') !== '0:0:0:0:0:ffff') {
    return `${shortestForm(`${groups.slice(0, 4).join(':')}::`)}/64`
  }
  const numbers = groups.slice(6).map((group) => Number.parseInt(group, 16))
  return `${numbers.flatMap((number) => [number >> 8, number & 0xff]).join('.')}/32`
}

/** The eight groups of an address of IPv6, or undefined if it is invalid. */
function groupsOf(ipv6: string): string[] | undefined {
  const [head, tail = []] = (shortestForm(ipv6)?.split('::') ?? []).map((part) =>
    part.split(':').filter(Boolean),
  )
  return head && [...head, ...Array(8 - head.length - tail.length).fill('0'), ...tail]
}

/** URLs write an address as RFC 5952 does. */
function shortestForm(ipv6: string): string | undefined {
  const url = `http://[${ipv6}]`
  return URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : undefined
}
