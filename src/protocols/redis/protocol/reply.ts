/**
 * Replies to clients. One character is one byte, which is the fastest form for a socket. Texts with
 * other characters pass through `toBytes` first.
 */

/** The version of the protocol. Only the third has maps, and its own null. */
export type ProtocolVersion = 2 | 3

export const OK = '+OK\r\n'

/** @param text Without line breaks. */
export function status(text: string): string {
  return `+${text}\r\n`
}

/** Clients take the first word for the kind of the error, `ERR` if there is no other. */
export function error(message: string): string {
  return `-${toBytes(message).replace(LINE_BREAKS, ' ')}\r\n`
}

const LINE_BREAKS = /[\r\n]+/g

export function integer(value: number): string {
  return `:${value}\r\n`
}

/** Any bytes. */
export function bulk(bytes: string): string {
  return `$${bytes.length}\r\n${bytes}\r\n`
}

export function array(replies: readonly string[]): string {
  return arrayHeader(replies.length) + replies.join('')
}

/** Starts an array: the next `length` replies are its elements. */
export function arrayHeader(length: number): string {
  return `*${length}\r\n`
}

/** Clients of the second version get a list of names and values. */
export function map(
  version: ProtocolVersion,
  entries: readonly (readonly [name: string, value: string])[],
): string {
  const content = entries.map(([name, value]) => bulk(name) + value).join('')
  return (version === 3 ? `%${entries.length}\r\n` : arrayHeader(2 * entries.length)) + content
}

export function nothing(version: ProtocolVersion): string {
  return version === 3 ? '_\r\n' : '$-1\r\n'
}

/** The bytes of a text in UTF-8. */
export function toBytes(text: string): string {
  return NOT_ASCII.test(text) ? Buffer.from(text).toString('latin1') : text
}

const NOT_ASCII = /[^\0-\x7f]/
