import {
  containsNetwork,
  type Network,
  networkOf,
  parseNetwork,
} from '../../../rules/matching/ip-network.ts'

/** Addresses and networks such as `10.0.0.0/8`. Their headers about the client are trusted. */
export type TrustedProxies = readonly string[]

/** Proxies on this machine. */
export const LOOPBACK_NETWORKS: TrustedProxies = ['127.0.0.0/8', '::1/128']

/** Throws an error that says how to fix an invalid network. */
export function readNetwork(text: string): Network {
  const network = parseNetwork(text)
  if (network !== undefined) return network
  throw new Error(
    `${JSON.stringify(text)} is not a network: write an address, or an address and a prefix length, as in 10.0.0.0/8`,
  )
}

/** Whether an address belongs to a trusted proxy. */
export type ProxyMatcher = (address: string | undefined) => boolean

/**
 * A peer without an address connected through a Unix socket. It is trusted, because the permissions
 * of the socket decide who can connect.
 */
export function createProxyMatcher(proxies: TrustedProxies): ProxyMatcher {
  const networks = proxies.map(readNetwork)
  return (text) => {
    if (text === undefined) return true
    const address = networkOf(text)
    return address !== undefined && networks.some((network) => containsNetwork(network, address))
  }
}
