import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import type { Job } from './job.ts'
import { ORACLE_NAMES, type OracleName } from './oracle.ts'
import { readFailure } from './saved-failure.ts'

export const USAGE = `Usage: npm run search -- [options]

Plays new seeds of all oracles, and saves each failure in its shortest form.

  --minutes N     no experiment begins after this time (default: 10)
  --seed N        the first seed (default: a random one)
  --seeds N       ends after so many seeds of each oracle
  --only ORACLE   may be repeated: ${ORACLE_NAMES.join(', ')}
  --cores N       (default: all)
  --save FOLDER   (default: failures)
  --replay FILE   plays a saved failure again`

/** Seeds have 32 bits. This leaves room for those that follow the first one. */
const FIRST_SEED_MAX = 1_000_000_000
const SEEDS_MAX = 1_000_000_000

export interface Plan {
  readonly title: string
  readonly oracles: readonly OracleName[]
  /** One for each core. */
  readonly jobs: readonly Job[]
}

/** @throws Error that says what is wrong. */
export function planOf(args: readonly string[]): Plan | 'help' {
  const { values } = parseArgs({
    args: [...args],
    options: {
      minutes: { type: 'string', default: '10' },
      seed: { type: 'string', default: `${randomInt(1, FIRST_SEED_MAX)}` },
      seeds: { type: 'string', default: `${SEEDS_MAX}` },
      only: { type: 'string', multiple: true, default: [...ORACLE_NAMES] },
      cores: { type: 'string', default: `${availableParallelism()}` },
      save: { type: 'string', default: 'failures' },
      replay: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  const { help, replay, only, save, minutes } = values
  if (help) return 'help'
  if (replay !== undefined) {
    return {
      title: `replaying ${replay}`,
      oracles: [readFailure(replay).oracle],
      jobs: [{ replay }],
    }
  }
  const seconds = 60 * Number(minutes)
  if (!(seconds > 0 && Number.isFinite(seconds)))
    throw new Error(`--minutes is not a number above 0: ${minutes}`)
  const unknown = only.find((name) => !ORACLE_NAMES.includes(name as OracleName))
  if (unknown !== undefined) throw new Error(`--only: there is no oracle ${unknown}`)
  const oracles = ORACLE_NAMES.filter((name) => only.includes(name))
  const seed = wholeNumber('--seed', values.seed, 2 ** 31)
  const seeds = wholeNumber('--seeds', values.seeds, SEEDS_MAX)
  const cores = Math.min(seeds, wholeNumber('--cores', values.cores, 1_024))
  // Each core gets an equal part of the range of seeds.
  const startOf = (core: number) => seed + Math.floor((core * seeds) / cores)
  const jobs = Array.from({ length: cores }, (_, core) => {
    return {
      oracles,
      firstSeed: startOf(core),
      seeds: startOf(core + 1) - startOf(core),
      seconds,
      save,
    }
  })
  return {
    title: `searching with --minutes ${minutes} --seed ${seed} --cores ${cores}`,
    oracles,
    jobs,
  }
}

function wholeNumber(flag: string, text: string, max: number): number {
  const value = Number(text)
  if (Number.isInteger(value) && value >= 1 && value <= max) return value
  throw new Error(`${flag} is not a whole number from 1 to ${max}: ${text}`)
}
