import type { Logger } from 'pino'
import type { OnFault } from '../../../cluster/libp2p/fault.ts'
import { explainFault } from './join-problems.ts'

/** A peer that restarts may close a connection during the handshake, but rarely twice. */
const FAULTS_BEFORE_WARNING = 2
const PEERS_MAX = 1_000

/**
 * Logs the faults of the transport at debug level. Those that need a correction by the operator are
 * also a warning, once per peer, because the node tries again for ever.
 */
export function createFaultLog(log: Logger): OnFault {
  const faults = new Map<string, number>()
  return (fault) => {
    log.debug({ event: 'transport_fault', fault })
    if (fault.type === 'internal') log.error({ event: 'internal_error', err: fault.error })
    const { event, address, detail } = explainFault(fault) ?? {}
    if (event === undefined || address === undefined) return
    const count = (faults.get(address) ?? 0) + 1
    if (faults.size >= PEERS_MAX) faults.clear()
    faults.set(address, count)
    if (count === FAULTS_BEFORE_WARNING) log.warn({ event, peer: address }, detail)
  }
}
