import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'

// `times/` has the measured seconds of each suite and of its files, on two cores. They decide which
// files start first and how shards are divided, and show when a suite has grown.

const FOLDER = 'test/runner/times'
/** A file that takes less is not listed. */
const LISTED_SECONDS_MIN = 3
/** Runs of the same files differ by about a tenth, after the speed of the machine is allowed for. */
const GROWTH_MAX = 1.25
const SLOWEST_FILES = 10

interface TimedFile {
  readonly path: string
  readonly seconds: number
}

export interface Times {
  /** From the start of the command to its end. */
  readonly totalSeconds: number
  readonly files: ReadonlyMap<string, number>
}

export function recordedTimes(suite: string): Times {
  const path = `${FOLDER}/${suite}.txt`
  const text = existsSync(path) ? readFileSync(path, 'utf8') : ''
  const lines = Array.from(text.matchAll(/^ *(\d+) (\S+)$/gm))
  const files = new Map(lines.map(([, seconds, name = '']) => [name, Number(seconds)]))
  const totalSeconds = files.get('total') ?? 0
  files.delete('total')
  return { totalSeconds, files }
}

export function recordTimes(
  suite: string,
  files: readonly TimedFile[],
  totalSeconds: number,
): void {
  const listed = files
    .filter(({ seconds }) => seconds >= LISTED_SECONDS_MIN)
    .sort((one, other) => (one.path < other.path ? -1 : 1))
  const lines = [{ path: 'total', seconds: totalSeconds }, ...listed].map(
    ({ path, seconds }) => `${seconds.toFixed(0).padStart(5)} ${path}\n`,
  )
  mkdirSync(FOLDER, { recursive: true })
  writeFileSync(`${FOLDER}/${suite}.txt`, lines.join(''))
}

export function expectedSeconds({ files }: Times, path: string): number {
  return files.get(path) ?? 1
}

/**
 * Says which files have grown, if all together take a quarter longer than recorded. A slow machine is no
 * growth: if the median file takes twice its recorded time, each file may.
 */
export function growth(files: readonly TimedFile[], recorded: Times): string | undefined {
  const ratios = files
    .filter(({ path }) => recorded.files.has(path))
    .map(({ path, seconds }) => seconds / expectedSeconds(recorded, path))
    .sort((one, other) => one - other)
  const slowness = Math.max(1, ratios[ratios.length >> 1] ?? 1)
  const compared = files.map(({ path, seconds }) => {
    const now = seconds / slowness
    return { path, now, before: recorded.files.get(path) ?? Math.min(now, LISTED_SECONDS_MIN) }
  })
  const sum = (of: 'now' | 'before') => compared.reduce((total, file) => total + file[of], 0)
  if (sum('now') <= GROWTH_MAX * sum('before')) return undefined
  const most = compared
    .filter(({ now, before }) => now > GROWTH_MAX * before)
    .sort((one, other) => other.now - other.before - (one.now - one.before))
    .slice(0, 3)
    .map(({ path, now, before }) => `${path} (${before.toFixed(0)} s, now ${now.toFixed(0)} s)`)
  return `the suite has outgrown its budget, most of all ${most.join(', ')}: shrink or delete tests that repeat others`
}

export function slowestLines(files: readonly TimedFile[]): string[] {
  const slowest = files
    .toSorted((one, other) => other.seconds - one.seconds)
    .slice(0, SLOWEST_FILES)
    .map(({ path, seconds }) => `${seconds.toFixed(1).padStart(8)} s  ${path}`)
  return ['slowest files:', ...slowest]
}
