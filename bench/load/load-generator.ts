import type { TestBed } from '../harness/test-bed.ts'
import type { LoadJob, LoadResult } from '../processes/load.ts'
import { type Contender, median, ratios } from '../results/interleave.ts'
import { createFigure, type Figure, numberText } from '../results/row.ts'
import { CONNECTIONS, checksIn, KEYS, keyTexts, type Route } from './workload.ts'

/** One turn of load, seen from the server that was loaded. */
export interface LoadMeasurement extends LoadResult {
  /**
   * Checks per second of the servers' processor time: what one core gives when it does nothing
   * else. It differs from checks per second of the clock only where others use the core, too. Where
   * processor time cannot be known it is checks per second of the clock.
   */
  readonly checksPerCpuSecond: number
  /** Share of the time in which the first server, and the load generator, used a core. */
  readonly serverBusy: number
  readonly loadBusy: number
}

type LoadSpec = Omit<LoadJob, 'to' | 'route'>

/** Loads servers from the load core, one at a time. */
export class LoadGenerator {
  readonly #worker

  constructor(stand: TestBed) {
    this.#worker = stand.worker<LoadJob, LoadResult>('load', 'load')
  }

  /** A contender for `interleave`. `pids`: the processes of the server. */
  turn(
    to: string,
    route: Route,
    pids: readonly number[],
    { keys = keyTexts(KEYS), connections = CONNECTIONS, ...spec }: Partial<LoadSpec> = {},
  ): Contender<LoadMeasurement> {
    return async (durationMs) => {
      const job = { to, route, ...spec, keys, connections, durationMs, pids }
      const result = await this.#worker.ask(job)
      const { requests, seconds, cpuSeconds, ownCpuSeconds } = result
      const used = cpuSeconds.reduce<number>((sum, each) => sum + (each ?? Number.NaN), 0)
      const measured = Number.isFinite(used) && cpuSeconds.length > 0
      return {
        ...result,
        checksPerCpuSecond: (requests * checksIn(route)) / (measured ? used : seconds),
        serverBusy: (cpuSeconds[0] ?? Number.NaN) / seconds,
        loadBusy: ownCpuSeconds / seconds,
      }
    }
  }
}

/** The speed of one contender divided by that of another. Their names appear in the note. */
export function speedRatio<Name extends string>(
  turns: Readonly<Record<Name, readonly LoadMeasurement[]>>,
  of: Name,
  to: Name,
): Figure {
  const values = ratios(checksPerCpuSecond(turns[of]), checksPerCpuSecond(turns[to]))
  return createFigure(values, `${loadText(of, turns[of])}; ${loadText(to, turns[to])}`)
}

export function checksPerCpuSecond(turns: readonly LoadMeasurement[]): number[] {
  return turns.map((turn) => turn.checksPerCpuSecond)
}

/** Whether the servers' processor time is known, and not only the clock's. */
export function isCpuKnown(turns: readonly LoadMeasurement[]): boolean {
  return turns.every(({ cpuSeconds }) => cpuSeconds.every((seconds) => seconds !== undefined))
}

/** A load generator that is busier than this may be what limits the result. */
const LOAD_BUSY_MAX = 0.9

/** A contender's figures in words. */
export function loadText(name: string, turns: readonly LoadMeasurement[]): string {
  const of = (value: (turn: LoadMeasurement) => number) => median(turns.map(value))
  const loadBusy = of((turn) => turn.loadBusy)
  const warning = loadBusy > LOAD_BUSY_MAX ? ' (may be what limits)' : ''
  return `${name} ${numberText(of((turn) => turn.checksPerCpuSecond))}/s (server ${percent(of((turn) => turn.serverBusy))} busy, load ${percent(loadBusy)}${warning})`
}

function percent(share: number): string {
  return Number.isNaN(share) ? 'unknown' : `${Math.round(share * 100)} %`
}
