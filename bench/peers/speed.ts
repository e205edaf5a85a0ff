import { TestBed } from '../harness/test-bed.ts'
import {
  checksPerCpuSecond,
  isCpuKnown,
  LoadGenerator,
  type LoadMeasurement,
} from '../load/load-generator.ts'
import { KEYS, keyTexts, NEVER_REFUSED } from '../load/workload.ts'
import { interleave, type Rounds } from '../results/interleave.ts'
import type { Competitor, Instance, RequestVariant } from './competitor.ts'
import { withRetry } from './retry.ts'

/** Requests per second at which latencies are compared: what the slowest here can take with ease. */
export const EQUAL_RATE = 1_000

/** One way to ask one peer. Each list is of all rounds. */
export interface Speed {
  readonly peer: string
  readonly title: string
  /** Checks per second of a core, with the time of the store or of the other instances. */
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
    const turns = (perSecond?: number) =>
      Object.fromEntries(
        contenders.map(({ peer, title, load }) => [
          title,
          (durationMs: number) => recordFailure(peer, failures, () => load(durationMs, perSecond)),
        ]),
      )
    const full = await interleave(rounds, turns())
    // Compilers are done by now.
    const equalRounds = { ...rounds, warmUpMs: rounds.roundMs }
    const equal = await interleave(equalRounds, turns(EQUAL_RATE))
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
  const usual: RequestVariant = { title: peer.title, to, keys: keyTexts(KEYS) }
  const asked = (await ways?.()) ?? [usual]
  return asked.map((way) => ({ ...way, peer: peer.name, load: loadOf(stand, way, pids) }))
}

function loadOf(stand: TestBed, { to, keys }: RequestVariant, pids: readonly number[]) {
  let generator: LoadGenerator | undefined
  return async (durationMs: number, perSecond?: number): Promise<LoadMeasurement> => {
    generator ??= new LoadGenerator(stand)
    try {
      return await generator.turn(to, 'gate', pids, { keys, perSecond })(durationMs)
    } catch (error) {
      // It may have ended with the first answer that is none.
      generator = undefined
      throw error
    }
  }
}

function speedOf(
  { peer, title }: Contender,
  full: LoadMeasurement[],
  equal: LoadMeasurement[],
): Speed {
  return {
    peer,
    title,
    all: checksPerCpuSecond(full),
    isCpuKnown: isCpuKnown(full),
    p50Us: equal.map(({ p50Us }) => p50Us),
    p99Us: equal.map(({ p99Us }) => p99Us),
  }
}
