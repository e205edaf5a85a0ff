import { asError } from '../fault.ts'
import {
  formatPeerAddress,
  isHostName,
  isLoopback,
  isName,
  type PeerAddress,
  parseHostOrMultiaddr,
} from './peer-address.ts'

/**
 * Where to look for members: at an address, whose host may be a name with many IP addresses; at the
 * hosts and ports in the SRV records of a name; or on the local network.
 */
export type SeedAddress =
  | { readonly type: 'address'; readonly address: PeerAddress }
  | { readonly type: 'service'; readonly name: string }
  | { readonly type: 'multicast' }

const SERVICE_PREFIX = 'srv:'
const MULTICAST = 'mdns'
/** `_service._protocol.domain` (RFC 2782). */
const SERVICE_NAME = /^_[a-z0-9-]+\._(tcp|udp)\.[^.]/i

const EXPECTED =
  'expected host:port (10.0.0.7:4001, [fd00::7]:4001, weir.example:4001), a multiaddr (/ip4/10.0.0.7/tcp/4001), srv: and a service (srv:_weir._tcp.example.com), or mdns'

/** Throws an error that contains the text, what is wrong with it, and the expected format. */
export function parseSeedAddress(text: string): SeedAddress {
  try {
    if (text === MULTICAST) return { type: 'multicast' }
    const name = text.slice(SERVICE_PREFIX.length)
    // A host may be called `srv`; then a port follows.
    if (!text.startsWith(SERVICE_PREFIX) || /^\d+$/.test(name)) {
      return { type: 'address', address: parseHostOrMultiaddr(text) }
    }
    if (SERVICE_NAME.test(name) && isHostName(name)) return { type: 'service', name }
    throw new Error(`"${name}" is no name of a service`)
  } catch (error) {
    throw new Error(`seed "${text}": ${asError(error).message}; ${EXPECTED}`, { cause: error })
  }
}

/** Whether the seed may lead to another machine. */
export function isRemoteSeed(seed: SeedAddress): boolean {
  return seed.type !== 'address' || !isLoopback(seed.address)
}

export function formatSeedAddress(seed: SeedAddress): string {
  switch (seed.type) {
    case 'address':
      return formatPeerAddress(seed.address)
    case 'service':
      return SERVICE_PREFIX + seed.name
    case 'multicast':
      return MULTICAST
  }
}

/**
 * Whether this seed may later lead to further nodes. The addresses of a name can change. An IP
 * address, or an address with a peer id, always leads to one node.
 */
export function canResolveToOthers(seed: SeedAddress): boolean {
  if (seed.type !== 'address') return true
  return isName(seed.address) && seed.address.peer === undefined
}
