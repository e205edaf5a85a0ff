import { connect } from 'node:net'
import { errorCodeOf, type OnFault } from '../fault.ts'
import { DIAL_TIMEOUT_MS, OWN_CONNECTION_MS } from '../resource-limits.ts'
import type { NameResolver } from './name-resolver.ts'
import { parsePeerAddress, resolvePeerAddress } from './peer-address.ts'

export interface RefusalCheckDependencies {
  /** The addresses that this node advertises. */
  readonly ownAddresses: () => readonly string[]
  readonly nameResolver: NameResolver
  readonly onFault: OnFault
}

/**
 * Finds out whether a refusal comes from the host of a peer. If all connections of this node pass a
 * proxy that is down, they are refused, too, although the peers are alive. So after a refusal:
 *
 * 1. The node connects to its own addresses. If one refuses, the proxy is down.
 * 2. It tries the peer again, because the proxy may have returned just before step 1.
 * 3. It repeats step 1, because the proxy may have been closing its ports one after the other.
 *
 * A proxy that accepts connections and then closes them causes no refusal, so it needs no check. The
 * check misses a proxy if connections to the node's own address do not pass it.
 */
export class RefusalCheck {
  readonly #dependencies: RefusalCheckDependencies

  constructor(dependencies: RefusalCheckDependencies) {
    this.#dependencies = dependencies
  }

  /** Whether no process listens at these IP addresses, which have just refused a connection. */
  async confirm(ips: readonly string[]): Promise<boolean> {
    if (await this.#isAnyOwnAddressClosed()) return false
    const results = await Promise.all(ips.map((ip) => probe(ip, DIAL_TIMEOUT_MS)))
    if (results.some((result) => result !== 'refused')) return false
    return !(await this.#isAnyOwnAddressClosed())
  }

  async #isAnyOwnAddressClosed(): Promise<boolean> {
    const { ownAddresses, onFault } = this.#dependencies
    const checks = ownAddresses().map(async (address) => {
      // If the node's name does not resolve, the node cannot rule out that it refuses.
      const isClosed = await this.#refuses(address).catch(() => true)
      if (isClosed) onFault({ type: 'own-address-refused', address })
      return isClosed
    })
    return (await Promise.all(checks)).includes(true)
  }

  /**
   * Silence is no refusal: behind NAT, many hosts cannot reach their own address. And it is enough
   * that one IP address of a name accepts, because a node may listen in only one family.
   */
  async #refuses(address: string): Promise<boolean> {
    const { nameResolver } = this.#dependencies
    const { found } = await resolvePeerAddress(parsePeerAddress(address), nameResolver)
    const results = await Promise.all(found.map((ip) => probe(ip, OWN_CONNECTION_MS)))
    return !results.includes('accepted') && results.some((result) => result !== 'silent')
  }
}

/** `silent`: there is no answer in time, or no route. `failed`: any other error, such as a reset. */
type ProbeResult = 'accepted' | 'refused' | 'silent' | 'failed'

const RESULT_OF_ERROR = new Map<string, ProbeResult>([
  ['ECONNREFUSED', 'refused'],
  ['EHOSTUNREACH', 'silent'],
  ['ENETUNREACH', 'silent'],
])

/** Opens a TCP connection, and closes it at once. */
function probe(ip: string, timeoutMs: number): Promise<ProbeResult> {
  const { host, port } = parsePeerAddress(ip)
  const socket = connect({ host, port })
  return new Promise<ProbeResult>((resolve) => {
    socket.on('connect', () => resolve('accepted'))
    socket.on('error', (error) => resolve(RESULT_OF_ERROR.get(errorCodeOf(error)) ?? 'failed'))
    // After a stall the timer runs before the sockets are read, so their result has to come first.
    socket.setTimeout(timeoutMs, () => setImmediate(resolve, 'silent'))
  }).finally(() => socket.destroy())
}
