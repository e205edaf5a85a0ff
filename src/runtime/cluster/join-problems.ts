import type { Logger } from 'pino'
import type { Libp2pFault } from '../../../cluster/libp2p/fault.ts'
import type { Membership } from '../../../cluster/membership/membership.ts'

/** Why this node is not connected to the node at an address. */
export interface JoinProblem {
  readonly address: string
  readonly detail: string
}

export interface ExplainedFault extends JoinProblem {
  /** The event in the log, if the operator has to correct something. */
  readonly event?: string
  /** Whether the address has a name that does not resolve. */
  readonly isUnresolved?: boolean
}

/** The errors of a dial that reached a node whose encryption has another key. */
const HANDSHAKE_ERRORS: ReadonlySet<string> = new Set([
  'EncryptionFailedError',
  'ERR_UNEXPECTED_EOF',
])
const UNSUPPORTED_PROTOCOL = 'UnsupportedProtocolError'
const REACH_DNS =
  'let this node reach port 53 of its name servers by UDP and by TCP, which an answer with many addresses needs'

/** Returns undefined for faults that do not prevent a connection. */
export function explainFault(fault: Libp2pFault): ExplainedFault | undefined {
  switch (fault.type) {
    case 'dial-failed': {
      const { address, reason, error } = fault
      // Only the errors of a look-up have a host name.
      if ('hostname' in error) {
        const detail = `${address} cannot be reached (${reason}), because its name does not resolve: correct the name, or ${REACH_DNS}`
        return { address, detail, isUnresolved: true }
      }
      if (!HANDSHAKE_ERRORS.has(reason)) {
        return { address, detail: `${address} cannot be reached (${reason})` }
      }
      const detail = `the handshake with ${address} failed: it has another secret, or this is not its port for nodes (peerListen). Give all nodes the same cluster key, and change it only with "weir keyring"`
      return { event: 'handshake_failed', address, detail }
    }
    case 'lookup-late': {
      const { address } = fault
      const detail = `the name of ${address} does not resolve, because DNS does not answer: ${REACH_DNS}`
      return { address, detail, isUnresolved: true }
    }
    case 'link-failed': {
      const { peer: address, reason } = fault
      if (reason !== UNSUPPORTED_PROTOCOL) {
        return { address, detail: `${address} has closed the connection (${reason})` }
      }
      const detail = `${address} offers no protocol that this node knows: it has another cluster name, or its release is too old or too new`
      return { event: 'no_common_version', address, detail }
    }
    case 'duplicate-identity': {
      const { address } = fault
      const detail = `the node at ${address} has the same identity as this node: give each node a dataDir of its own, without a copied identity.key`
      return { event: 'identity_copied', address, detail }
    }
    case 'own-address-refused': {
      const { address } = fault
      const detail = `this node cannot connect to its own address ${address}, so a peer that refuses connections does not count as dead: start the proxy in front of this node, or correct advertise`
      return { event: 'own_address_refused', address, detail }
    }
    default:
      return undefined
  }
}

const REPORT_INTERVAL_MS = 60_000
const PROBLEMS_MAX = 100

interface Problem extends ExplainedFault {
  readonly seenMs: number
}

const NO_SEEDS: JoinProblem = {
  address: 'seeds',
  detail:
    'it has no seeds, and no other node has found it (if there are no others, write its own peer address into seeds)',
}

/**
 * Detects that a node is alone although it should be in a cluster. Such a node enforces the full
 * limits and looks healthy from outside, so this class logs the reasons repeatedly.
 */
export class JoinProblems {
  readonly #log: Logger
  readonly #seeds: readonly string[]
  readonly #hasSecret: boolean
  readonly #problems = new Map<string, Problem>()
  #isAlone = true
  /** Its state is read at each question: a resting node may be ready long before its next tick. */
  #membership: Pick<Membership, 'self'> | undefined
  #hasFoundMember = false
  #hasFoundItself = false
  #nowMs = 0
  #nextReportMs: number | undefined

  /**
   * `hasSecret`: the node has a cluster secret. That suggests a cluster of several machines, so
   * being alone is a problem even without seeds.
   */
  constructor(log: Logger, seeds: readonly string[] = [], hasSecret = false) {
    this.#log = log
    this.#seeds = seeds
    this.#hasSecret = hasSecret
  }

  /** Whether there was a link to another member since the start. */
  get hasFoundMember(): boolean {
    return this.#hasFoundMember
  }

  /** Why a name does not resolve, if the node has no link and one does not. */
  get unresolved(): string | undefined {
    return [...this.#problems.values()].find(({ isUnresolved }) => isUnresolved)?.detail
  }

  /** Empty unless the node is alone and should not be. */
  get current(): readonly JoinProblem[] {
    if (!this.#isAlone) return []
    const problems = Array.from(this.#problems.values(), ({ address, detail }) => {
      return { address, detail }
    })
    // A seed that is the node itself is no problem: the others may not have started yet.
    if (problems.length > 0 || this.#hasFoundItself) return problems
    // Nor is silence, while the node still waits for its first answer.
    if ((this.#membership?.self.state ?? 'joining') === 'joining') return []
    if (this.#seeds.length === 0) return this.#hasSecret ? [NO_SEEDS] : []
    const address = this.#seeds.join(', ')
    return [{ address, detail: `no other node has answered at ${address}` }]
  }

  onFault(fault: Libp2pFault): void {
    if (fault.type === 'self-dialled') {
      this.#hasFoundItself = true
      // The name of a new Service resolves only after a moment. A name that still fails is reported again.
      for (const [address, { isUnresolved }] of this.#problems)
        if (isUnresolved) this.#problems.delete(address)
    }
    const explained = explainFault(fault)
    if (explained === undefined) return
    const earlier = this.#problems.get(explained.address)
    // On a busy machine some handshakes time out, which says nothing about the cause. Such a fault
    // does not replace an earlier, more precise explanation.
    const isVague = earlier?.event !== undefined && explained.event === undefined
    if (earlier === undefined && this.#problems.size >= PROBLEMS_MAX) return
    const problem = isVague ? earlier : explained
    this.#problems.set(explained.address, { ...problem, seenMs: this.#nowMs })
  }

  /** Call repeatedly. */
  tick(membership: Pick<Membership, 'linkedPeers' | 'records' | 'self'>, nowMs: number): void {
    this.#nowMs = nowMs
    this.#membership = membership
    if (membership.linkedPeers().length > 0) {
      this.#hasFoundMember = true
      this.#isAlone = false
      this.#problems.clear()
      this.#nextReportMs = undefined
      return
    }
    const { id: self } = membership.self
    this.#isAlone = membership.records.every(({ id, state }) => id === self || state === 'left')
    this.#nextReportMs ??= nowMs + REPORT_INTERVAL_MS
    if (nowMs < this.#nextReportMs) return
    this.#nextReportMs = nowMs + REPORT_INTERVAL_MS
    for (const [address, { seenMs }] of this.#problems) {
      if (seenMs < nowMs - REPORT_INTERVAL_MS) this.#problems.delete(address)
    }
    const problems = this.current.map(({ detail }) => detail)
    if (problems.length === 0) return
    const message = 'this node has found no other node, and enforces the full limits alone'
    this.#log.warn({ event: 'joined_alone', problems }, message)
  }
}
