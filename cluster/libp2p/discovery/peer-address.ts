import { BlockList, isIPv4, isIPv6 } from 'node:net'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import type { NodeId } from '../../../crdt/node-id.ts'
import { asError, type OnFault } from '../fault.ts'
import { type Answer, createNameResolver, type Family, type NameResolver } from './name-resolver.ts'

/**
 * Where a peer listens: `/<kind>/<host>/tcp/<port>`, with an optional `/p2p/<id>` of the peer that
 * must answer.
 */
export interface PeerAddress {
  readonly kind: 'ip4' | 'ip6' | 'dns' | 'dns4' | 'dns6'
  readonly host: string
  readonly port: number
  readonly peer: NodeId | undefined
}

const EXPECTED =
  'expected host:port (10.0.0.7:4001, [fd00::7]:4001, weir-2.example:4001) or a multiaddr (/ip4/10.0.0.7/tcp/4001, /dns4/weir-2.example/tcp/4001, either with /p2p/<id>)'
const LOCALHOST = 'localhost'
const HOST_NAME = /^[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?(\.[a-z0-9_]([a-z0-9_-]*[a-z0-9_])?)*\.?$/i

/**
 * Converts `host:port`, `[ipv6]:port` or a TCP multiaddr into a multiaddr. Throws an error that
 * contains the text, what is wrong with it, and the expected format.
 */
export function normalizePeerAddress(text: string): string {
  return formatPeerAddress(parsePeerAddress(text))
}

/**
 * Parses a peer id and returns its canonical form. Throws an error that describes the expected
 * format.
 */
export function parsePeerId(text: string): NodeId {
  try {
    return peerIdFromString(text).toString() as NodeId
  } catch (cause) {
    throw new Error(
      `"${text}" is no id of a peer: write what follows /p2p/ in a node's address, as in 12D3KooW...`,
      { cause },
    )
  }
}

export function formatPeerAddress({ kind, host, port, peer }: PeerAddress): string {
  const address = `/${kind}/${host}/tcp/${port}`
  return peer === undefined ? address : `${address}/p2p/${peer}`
}

export function parsePeerAddress(text: string): PeerAddress {
  return withExpectedFormat(text, parseHostOrMultiaddr)
}

/**
 * Where a node listens for peers. `:4001` means all interfaces, which are two addresses: a socket of
 * libp2p has one family. On a host without IPv6, libp2p listens only at the first.
 */
export function parsePeerListenAddress(text: string): readonly [PeerAddress, ...PeerAddress[]] {
  if (!/^:\d+$/.test(text)) return [parsePeerAddress(text)]
  const port = withExpectedFormat(text, () => parsePort(text.slice(1)))
  return [
    { kind: 'ip4', host: '0.0.0.0', port, peer: undefined },
    { kind: 'ip6', host: '::', port, peer: undefined },
  ]
}

/**
 * The address of a further process, `offset` ports higher. Port 0 stays any free port. A peer id belongs to the
 * first process, so it is removed.
 */
export function offsetPeerAddress(text: string, offset: number): string {
  const [address, ...others] = parsePeerListenAddress(text)
  if (offset === 0 || address.port === 0) return text
  const port = address.port + offset
  return others.length > 0 ? `:${port}` : formatPeerAddress({ ...address, port, peer: undefined })
}

function withExpectedFormat<Value>(text: string, parse: (text: string) => Value): Value {
  try {
    return parse(text)
  } catch (error) {
    const problem = error instanceof Error ? error.message : String(error)
    throw new Error(`peer address "${text}": ${problem}; ${EXPECTED}`, { cause: error })
  }
}

/** Like `parsePeerAddress`, but the error only says what is wrong. */
export function parseHostOrMultiaddr(text: string): PeerAddress {
  return text.startsWith('/') ? parseMultiaddr(text) : parseHostAndPort(text)
}

/**
 * The valid addresses of `peer`. Invalid ones, and those with another peer's id, are reported as
 * faults.
 */
export function parsePeerAddresses(
  peer: NodeId,
  addresses: readonly string[],
  onFault: OnFault,
): readonly PeerAddress[] {
  return addresses.flatMap((text) => {
    try {
      const address = parsePeerAddress(text)
      if (address.peer !== undefined && address.peer !== peer) {
        throw new Error(`peer address "${text}": it names another peer`)
      }
      return [address]
    } catch (error) {
      onFault({ type: 'bad-address', address: text, peer, error: asError(error) })
      return []
    }
  })
}

function parseHostAndPort(text: string): PeerAddress {
  const parts = /^(?:\[(?<ip>[^\]]*)\]|(?<host>[^:]*)):(?<port>\d{1,5})$/.exec(text)?.groups
  if (parts === undefined) throw new Error(portProblem(text))
  const port = parsePort(parts.port ?? '')
  const { ip, host = '' } = parts
  // IPv4 addresses may have brackets too, so that `[$(POD_IP)]:4001` fits pods of both families.
  if (isIPv4(ip ?? host)) return { kind: 'ip4', host: ip ?? host, port, peer: undefined }
  if (ip !== undefined) {
    if (!isIPv6(ip)) throw new Error(`"${ip}" is no IP address`)
    return { kind: 'ip6', host: ip, port, peer: undefined }
  }
  if (host === '') throw new Error('it has no host')
  if (!isHostName(host)) throw new Error(`"${host}" is no host name`)
  return { kind: 'dns', host: normalizeName(host), port, peer: undefined }
}

function portProblem(text: string): string {
  const [, address = '', port] = /^(.*):(\d+)$/.exec(text) ?? []
  if (isIPv6(address)) return `an IPv6 address needs brackets before its port: [${address}]:${port}`
  if (isIPv6(text)) return `it has no port: [${text}]:4001`
  return 'it has no port, or more than one colon'
}

function parseMultiaddr(text: string): PeerAddress {
  const [network, transport, peer, ...rest] = multiaddr(text).getComponents()
  const kind = network?.name
  if (kind !== 'ip4' && kind !== 'ip6' && kind !== 'dns' && kind !== 'dns4' && kind !== 'dns6') {
    throw new Error(`it begins with /${kind ?? ''}`)
  }
  if (transport?.name !== 'tcp') throw new Error('only TCP is spoken between peers')
  if (rest.length > 0 || (peer !== undefined && peer.name !== 'p2p')) {
    throw new Error('something other than /p2p/<id> follows the port')
  }
  const host = network?.value ?? ''
  if (kind.startsWith('dns') && !isHostName(host)) throw new Error(`"${host}" is no host name`)
  return {
    kind,
    host: normalizeName(host),
    port: parsePort(transport.value ?? ''),
    peer: parseOptionalPeerId(peer?.value),
  }
}

export function isHostName(host: string): boolean {
  // A host with only digits and dots is an invalid IPv4 address, never a name.
  return host.length <= 253 && HOST_NAME.test(host) && !/^[\d.]+$/.test(host)
}

/** libp2p knows only one spelling of this name. */
function normalizeName(host: string): string {
  return /^localhost\.?$/i.test(host) ? LOCALHOST : host
}

function parsePort(text: string): number {
  const port = Number(text)
  if (!(port <= 65_535)) throw new Error(`port ${text} is above 65535`)
  return port
}

function parseOptionalPeerId(text: string | undefined): NodeId | undefined {
  return text === undefined ? undefined : (peerIdFromString(text).toString() as NodeId)
}

/** Whether the host is a name, which must be looked up. */
export function isName({ kind }: PeerAddress): boolean {
  return kind.startsWith('dns')
}

/** Matches all notations of an address, also IPv4 in IPv6. */
const LOOPBACK = new BlockList()
LOOPBACK.addSubnet('127.0.0.0', 8)
LOOPBACK.addAddress('::1', 'ipv6')

/**
 * Whether the address refers to the dialling host itself, and therefore to a different host on
 * every node.
 */
export function isLoopback({ kind, host }: PeerAddress): boolean {
  if (kind === 'ip4') return LOOPBACK.check(host)
  return kind === 'ip6' ? LOOPBACK.check(host, 'ipv6') : host === LOCALHOST
}

/**
 * The listening addresses that a node announces to others. Loopback addresses are left out unless
 * there are no others, because on any other host they refer to that host.
 */
export function advertisedAddresses(addresses: readonly PeerAddress[]): readonly PeerAddress[] {
  const remote = addresses.filter((address) => !isLoopback(address))
  return remote.length > 0 ? remote : addresses
}

/**
 * The IP addresses of an address, each as a multiaddr without the peer id. A name is resolved again
 * for each call, because containers restart with the same name and another address. Rejects if the
 * name cannot be resolved. `expected`: see `NameResolver`.
 */
export async function resolvePeerAddress(
  { kind, host, port }: PeerAddress,
  nameResolver: NameResolver,
  expected: readonly Family[] = [],
): Promise<Answer<string>> {
  if (kind === 'ip4' || kind === 'ip6')
    return { found: [`/${kind}/${host}/tcp/${port}`], isComplete: true }
  const family = kind === 'dns4' ? 4 : kind === 'dns6' ? 6 : 0
  const { found, isComplete } = await nameResolver.resolveHost(host, family, expected)
  return { found: found.map((ip) => `/ip${ip.family}/${ip.address}/tcp/${port}`), isComplete }
}

/** The address at which to listen. Of the addresses of a name, IPv4 is the one that all systems have. */
export async function findListenAddress(address: PeerAddress): Promise<string> {
  if (!isName(address)) return formatPeerAddress(address)
  const { found } = await resolvePeerAddress(address, createNameResolver(undefined))
  return found.find((ip) => ip.startsWith('/ip4/')) ?? found[0] ?? formatPeerAddress(address)
}
