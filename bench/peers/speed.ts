import { TestBed } from '../harness/test-bed.ts'
import {
  checksPerCpuSecond,
  isCpuKnown,
  LoadGenerator,
  type LoadMeasurement,
} from '../load/load-generator.ts'
import { checksIn, KEYS, keyTexts, NEVER_REFUSED, type Route } from '../load/workload.ts'
import { interleave, type Rounds } from '../results/interleave.ts'
import type { Competitor, Instance, RequestVariant } from './competitor.ts'
import { withRetry } from './retry.ts'

/**
 * Requests per second at which latencies are compared: what the slowest here can take with ease. Of
 * batches, a tenth.
 */
export const EQUAL_RATE = 1_000
const BATCHES_SHARE = 0.1

/** One way to ask one peer. Each list is of all rounds. */
export interface Speed {
  readonly peer: string
  readonly title: string
  /** Whether many checks come in one request. */
  readonly isBatched: boolean
  /**
   * Checks per second of a core: of the asked instance, and of all that it needs: its store, or the
   * other instances.
   */
  readonly own: readonly number[]
  readonly all: readonly number[]
  readonly isCpuKnown: boolean
  readonly p50Us: readonly number[]
  readonly p99Us: readonly number[]
}

/** What could not be measured, and why. */
export type Failures = Map<string, unknown>

interface Contender extends RequestVariant {
  readonly peer: string
  /** A turn of load. */
  readonly load: (durationMs: number, perSecond?: number) => Promise<LoadMeasurement>
}

/**
 * All peers at once, so that they can take turns. One that fails is left out; its reason goes to
 * `failures`.
 */
export function measureSpeeds(
  peers: readonly Competitor[],
  rounds: Rounds,
  failures: Failures,
): Promise<readonly Speed[]> {
  return TestBed.with(async (stand) => {
    const contenders: Contender[] = []
    for (const peer of peers) {
      const own = await recordFailure(peer.name, failures, () => contendersOf(peer, stand))
      contenders.push(...(own ?? []))
    }
    const turns = (rateOf: (route: Route) => number | undefined) =>
      Object.fromEntries(
        contenders.map(({ peer, title, route, load }) => [
          title,
          (durationMs: number) =>
            recordFailure(peer, failures, () => load(durationMs, rateOf(route))),
        ]),
      )
    const atFullSpeed = turns(() => undefined)
    const full = await interleave(rounds, atFullSpeed)
    // Compilers are done by now.
    const equalRounds = { ...rounds, warmUpMs: rounds.roundMs }
    const equal = await interleave(equalRounds, turns(equalRate))
    return contenders
      .filter(({ peer }) => !failures.has(peer))
      .map((one) =>
        speedOf(one, full[one.title] as LoadMeasurement[], equal[one.title] as LoadMeasurement[]),
      )
  })
}

/** Undefined for who has failed, now or before. */
async function recordFailure<Result>(
  peer: string,
  failures: Failures,
  attempt: () => Promise<Result>,
): Promise<Result | undefined> {
  if (failures.has(peer)) return undefined
  try {
    return await withRetry(peer, attempt)
  } catch (error) {
    failures.set(peer, error)
    return undefined
  }
}

async function contendersOf(peer: Competitor, stand: TestBed): Promise<Contender[]> {
  const places = peer.isLinked ? (['server', 'load', 'load'] as const) : (['server'] as const)
  const { instances, storePid, ways } = await peer.start(stand, { limit: NEVER_REFUSED, places })
  // The asked instance first.
  const pids = [...instances.map(({ pid }) => pid), ...(storePid === undefined ? [] : [storePid])]
  const { to } = instances[0] as Instance
  const usual: RequestVariant = { title: peer.title, to, route: 'gate', keys: keyTexts(KEYS) }
  const asked = (await ways?.()) ?? [usual]
  return asked.map((way) => ({ ...way, peer: peer.name, load: loadOf(stand, way, pids) }))
}

function loadOf(
  stand: TestBed,
  { to, route, keys, clientUrls }: RequestVariant,
  pids: readonly number[],
) {
  let generator: LoadGenerator | undefined
  return async (durationMs: number, perSecond?: number): Promise<LoadMeasurement> => {
    generator ??= new LoadGenerator(stand)
    try {
      return await generator.turn(to, route, pids, { keys, perSecond, clientUrls })(durationMs)
    } catch (error) {
      // It may have ended with the first answer that is none.
      generator = undefined
      throw error
    }
  }
}

function equalRate(route: Route): number {
  return checksIn(route) > 1 ? BATCHES_SHARE * EQUAL_RATE : EQUAL_RATE
}

function speedOf(
  { peer, title, route, clientUrls }: Contender,
  full: LoadMeasurement[],
  equal: LoadMeasurement[],
): Speed {
  const own = ({ requests, cpuSeconds: [own], seconds }: LoadMeasurement) =>
    (requests * checksIn(route)) / (own ?? seconds)
  return {
    peer,
    title,
    isBatched: checksIn(route) > 1,
    // A client that knows all instances asks all of them.
    own: clientUrls === undefined ? full.map(own) : checksPerCpuSecond(full),
    all: checksPerCpuSecond(full),
    isCpuKnown: isCpuKnown(full),
    p50Us: equal.map(({ p50Us }) => p50Us),
    p99Us: equal.map(({ p99Us }) => p99Us),
  }
}
