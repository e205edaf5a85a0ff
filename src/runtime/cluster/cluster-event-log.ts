import type { Logger } from 'pino'
import type { ClusterEvent } from '../../../cluster/event.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { Tracing } from '../../telemetry/tracing/tracing.ts'
import type { MemberLog } from './member-log.ts'
import { reportRefusal, reportRefusedLink } from './refusal-text.ts'

/** Records a cluster event in the metrics, in traces and, if it matters to operators, in the log. */
export function recordClusterEvent(
  event: ClusterEvent,
  metrics: Metrics,
  log: Logger,
  memberLog: MemberLog,
  tracing?: Tracing,
): void {
  tracing?.onClusterEvent(event)
  switch (event.type) {
    case 'member':
    case 'member_ended':
    case 'member_forgotten':
    case 'link':
    case 'breaker':
      memberLog.record(event)
      break
    case 'joined_alone':
      log.warn(
        { event: 'joined_alone' },
        'no seed has accepted this node: it starts alone, with the full limits',
      )
      break
    case 'peer_incompatible':
      log.error(
        { event: 'peer_incompatible', peer: event.peer, release: event.release },
        'this peer places keys on other nodes, or its release is too old, and it is not accepted: give all nodes the same release and an exact copy of the secret file, with the same line breaks',
      )
      break
    case 'peer_refused':
    case 'node_refused':
      logRefusal(event, log)
      break
    case 'hand_over_missed':
      log.warn(
        { event: 'hand_over_missed', members: event.members },
        'counts of other nodes are missing: limits may be exceeded once by a burst',
      )
      break
    case 'hand_over_aborted':
      metrics.countAbortedHandOver()
      log.warn(
        { event: 'hand_over_aborted', peer: event.peer },
        'this peer has ended before it had handed over all counts: give pods 30 s to end',
      )
      break
    case 'hand_over_dropped':
      metrics.countAbortedHandOver()
      log.warn(
        { event: 'hand_over_dropped', peer: event.peer },
        'this node has no room for all counts of a leaving peer: raise keysMax so that the smallest cluster can hold all keys',
      )
      break
    case 'evidence_doubted':
      log.warn(
        { event: 'evidence_doubted', id: event.id, name: event.name, evidence: event.evidence },
        'this member has left the name of the seeds, but may still run, so answers are partitioned: if it has ended, run weir cluster forget; if the name also lists nodes that are cut off, set --seeds-list-all-nodes true',
      )
      break
    case 'ring_changed':
      metrics.countRingChange()
      memberLog.record(event)
      break
    case 'rumour_refuted':
      log.info({ event: 'rumour_refuted', refutation: event.refutation })
      break
    case 'identity_conflict':
      log.error({ event: 'identity_conflict', incarnation: event.incarnation })
      break
    case 'counts_merged':
      metrics.rejectedRequests.countUnmerged(event.result)
      if (event.result.violations > 0 || event.result.future > 0) {
        log.warn({ event: 'counts_refused', peer: event.from, ...event.result })
      }
      break
    case 'forward_result':
      metrics.recordForward(event.result, event.durationMs / 1_000)
      break
    case 'forward_stale':
      log.debug({ event: 'forward_stale', peer: event.peer, checks: event.checks })
      break
    case 'fallback':
      metrics.countFallback(event.reason)
      break
    case 'counts_repaired':
      log.debug({ event: 'counts_repaired', peer: event.peer, counts: event.counts })
      break
    case 'trace_forwarded':
    case 'trace_decided':
      // Only for traces.
      break
    case 'entries_merged':
    case 'entries_acknowledged':
    case 'entries_incomplete':
      // The entry store handles these.
      break
    default:
      event satisfies never
  }
}

function logRefusal(
  event: Extract<ClusterEvent, { type: 'peer_refused' | 'node_refused' }>,
  log: Logger,
): void {
  if (event.type === 'peer_refused') {
    const { reason, detail } = reportRefusal(event) ?? {}
    log.warn({ event: 'peer_refused', peer: event.peer, name: event.name, reason }, detail)
  } else if (event.isRefused) {
    const [address] = event.addresses
    const cause =
      address === undefined ? 'weir doctor names the cause' : reportRefusedLink(address).detail
    log.error(
      { event: 'node_refused' },
      `other nodes refuse this one, so it is not ready; ${cause}`,
    )
  } else log.info({ event: 'refusal_ended' }, 'other nodes no longer refuse this one')
}
