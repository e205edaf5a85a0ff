import { setImmediate as afterOtherEvents } from 'node:timers/promises'
import type { Progress, SearchJob } from './job.ts'
import { type Failure, type OracleName, TIME_SHARES } from './oracle.ts'
import { ORACLES } from './oracles/all.ts'
import { attempt } from './oracles/attempt.ts'
import { formatFailure, readFailure, type SavedFailure, saveFailure } from './saved-failure.ts'

// Times come from `process.uptime`, because virtual time replaces the other clocks.

/** After this time, the shortest form so far is saved. */
const SHORTEN_SECONDS_MAX = 120
/** An oracle with so many failures leaves its time to the others: more would only repeat the causes. */
const FAILURES_MAX = 10

type Report = (progress: Progress) => void

/** The next experiment always belongs to the oracle that has used the least of its share of the time. */
export async function search(job: SearchJob, report: Report): Promise<void> {
  const end = process.uptime() + job.seconds
  const turns = job.oracles.map((oracle) => ({ oracle, seeds: 0, failures: 0, used: 0 }))
  while (process.uptime() < end) {
    const [turn] = turns
      .filter(({ seeds, failures }) => seeds < job.seeds && failures < FAILURES_MAX)
      .sort((one, other) => one.used - other.used)
    if (turn === undefined) return
    const { oracle } = turn
    const seed = job.firstSeed + turn.seeds++
    report({ type: 'started', oracle, seed })
    const start = process.uptime()
    const outcome = await play(oracle, seed, ORACLES[oracle].draw(seed))
    const saved =
      outcome.wrong.length > 0 ? await saveShortest(job.save, oracle, outcome) : undefined
    const seconds = process.uptime() - start
    turn.used += seconds / TIME_SHARES[oracle]
    if (saved !== undefined) turn.failures += 1
    const failure = saved && formatFailure(saved)
    report({ type: 'played', oracle, seed, nodes: outcome.nodes, seconds, failure })
  }
}

export async function replay(file: string, report: Report): Promise<void> {
  const { oracle, seed, experiment, replay } = readFailure(file)
  report({ type: 'started', oracle, seed })
  const start = process.uptime()
  const outcome = await play(oracle, seed, experiment)
  const failure =
    outcome.wrong.length > 0 ? formatFailure({ oracle, replay, ...outcome }) : undefined
  const seconds = process.uptime() - start
  report({ type: 'played', oracle, seed, nodes: outcome.nodes, seconds, failure })
}

async function play(oracle: OracleName, seed: number, experiment: unknown): Promise<Failure> {
  // The oracle gets the experiment as a replay reads it from a file.
  const asSaved = JSON.parse(JSON.stringify(experiment))
  const outcome = await attempt(() => ORACLES[oracle].play(asSaved, seed))
  // Virtual time lets no real event happen. Without this turn, no memory is freed.
  await afterOtherEvents()
  return { seed, ...outcome, experiment: asSaved }
}

async function saveShortest(
  folder: string,
  oracle: OracleName,
  found: Failure,
): Promise<SavedFailure> {
  // The long form stays if the search is interrupted, or if the short one does not fail again.
  const long = saveFailure(folder, oracle, found)
  const end = process.uptime() + SHORTEN_SECONDS_MAX
  const experiment = await ORACLES[oracle].shorten(found, () => process.uptime() < end)
  const shortest = await play(oracle, found.seed, experiment)
  return shortest.wrong.length > 0 ? saveFailure(folder, oracle, shortest) : long
}
