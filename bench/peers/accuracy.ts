import { setTimeout as delay } from 'node:timers/promises'
import type { TestBed } from '../harness/test-bed.ts'
import { keyText, type Limit } from '../load/workload.ts'
import type { Competitor, Instance } from './competitor.ts'
import { acceptedShare, failures, largestShare, type OfferJob, type OfferResult } from './offer.ts'
import { withRetryOnTestBed } from './retry.ts'

/**
 * Twelve in a second, which a bucket and a window can both say: a bucket of 12 that fills at 12/s,
 * and a window of one second with 12. It can be shared among three.
 */
export const LIMIT: Limit = { perSecond: 12, burst: 12 }
export const KEYS = 8
/**
 * Requests offered for each that the limit lets through in the long run: each of three instances
 * has more than enough.
 */
export const TIMES_THE_LIMIT = 10
const OFFERED_PER_SECOND = KEYS * TIMES_THE_LIMIT * LIMIT.perSecond
const INSTANCES = 3
/** How often instances are called for `settleMs`, at most, until no call fails. */
export const SETTLINGS_MAX = 6

export interface AccuracyScale {
  readonly times: number
  /**
   * Asked for so long before anything is counted, and again until nothing fails: with three
   * processes on one core compilers take their time.
   */
  readonly settleMs: number
  /**
   * Enough above whole seconds for a last window to be used up: windows are not marked down for
   * where the time ends.
   */
  readonly durationMs: number
}

/** Accepted ÷ limit of one turn, and the key that had most. */
export interface AcceptedShare {
  readonly all: number
  readonly largest: number
  readonly failed: number
}

/** Each list is of all turns. */
export interface Accuracy {
  /** Asked through one instance. */
  readonly one: readonly AcceptedShare[]
  /** Through all in turn. */
  readonly three: readonly AcceptedShare[]
  /** The same while the store is killed in the middle, or where there is none the last instance. */
  readonly killed: readonly AcceptedShare[]
  readonly killedWhat: 'store' | 'instance'
}

export async function accuracyOf(peer: Competitor, scale: AccuracyScale): Promise<Accuracy> {
  const turns: Turn[] = []
  for (let turn = 0; turn < scale.times; turn++) {
    turns.push(await withRetryOnTestBed(peer.name, (stand) => oneTurn(peer, stand, scale)))
  }
  return {
    one: turns.map(({ one }) => one),
    three: turns.map(({ three }) => three),
    killed: turns.map(({ killed }) => killed),
    killedWhat: turns[0]?.killedWhat ?? 'instance',
  }
}

interface Turn {
  readonly one: AcceptedShare
  readonly three: AcceptedShare
  readonly killed: AcceptedShare
  readonly killedWhat: Accuracy['killedWhat']
}

async function oneTurn(
  peer: Competitor,
  stand: TestBed,
  { settleMs, durationMs }: AccuracyScale,
): Promise<Turn> {
  const places = Array.from({ length: INSTANCES }, () => 'server' as const)
  const { instances, storePid } = await peer.start(stand, { limit: LIMIT, places })
  const worker = stand.worker<OfferJob, OfferResult>('offer', 'load')
  let keysUsed = 0
  const offer = (instances: readonly Instance[], forMs: number) => {
    const keys = Array.from({ length: KEYS }, () => keyText(keysUsed++))
    const to = instances.map((instance) => instance.to)
    const perSecond = OFFERED_PER_SECOND
    return worker.ask({ to, route: 'gate', keys, perSecond, durationMs: forMs })
  }
  const share = (offered: OfferResult): AcceptedShare => ({
    all: acceptedShare(offered, LIMIT, durationMs),
    largest: largestShare(offered, LIMIT, durationMs),
    failed: failures(offered),
  })
  for (let settling = 0; settling < SETTLINGS_MAX; settling++) {
    if (failures(await offer(instances, settleMs)) === 0) break
  }
  const one = share(await offer(instances.slice(0, 1), durationMs))
  const three = share(await offer(instances, durationMs))
  const killedWhat = storePid === undefined ? 'instance' : 'store'
  const pid = storePid ?? (instances.at(-1) as Instance).pid
  const [offered] = await Promise.all([
    offer(instances, durationMs),
    delay(durationMs / 2).then(() => process.kill(pid, 'SIGKILL')),
  ])
  return { one, three, killed: share(offered), killedWhat }
}
