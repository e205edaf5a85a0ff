import { readdirSync, readFileSync } from 'node:fs'
import { basename, join, normalize } from 'node:path'

// The name of a test file selects its suite. CONTRIBUTING.md describes the suites.

type Suite = 'quick' | 'slow' | 'nightly' | 'release' | 'weekly'

/** A suite also runs the files of shorter suites that leave cases to it, as their imports show. */
const OTHER_CASES: Readonly<Partial<Record<string, readonly Suite[]>>> = {
  nightly: ['quick', 'slow'],
  release: ['nightly'],
}
const LEAVES_CASES = /\/(quick-sample|main-cases)\.ts'$/m

/** The test files that a `--mode` leaves out. A file that one of the arguments names always runs. */
export function filesOutside(mode: string, args: readonly string[]): string[] {
  const named = args
    .filter((word) => /\.(slow|nightly|release|weekly|test)\b/.test(basename(word)))
    .map((word) => normalize(word).replace(/:\d+$/, ''))
  return testFiles().filter((path) => {
    const file = join(import.meta.dirname, '..', path)
    return !runsIn(mode, file) && !named.some((name) => file.includes(name))
  })
}

/** The paths from the top of the repository. */
export function testFiles(): string[] {
  return readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.test.ts'))
    .map((path) => `test/${path}`)
}

function runsIn(mode: string, file: string): boolean {
  const suite = (/\.(slow|nightly|release|weekly)\.test\.ts$/.exec(file)?.[1] ?? 'quick') as Suite
  if (mode === 'all' || mode === suite) return true
  // The mode that Vitest has without the flag.
  if (mode === 'test') return suite === 'quick' || suite === 'slow'
  return (
    OTHER_CASES[mode]?.includes(suite) === true && LEAVES_CASES.test(readFileSync(file, 'utf8'))
  )
}
