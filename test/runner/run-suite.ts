import { existsSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import type { Reporter, TestModule, TestSpecification, Vitest } from 'vitest/node'
import { createVitest, parseCLI } from 'vitest/node'
import { type FileResult, resultOf } from './file-result.ts'
import { Progress, treeHash } from './progress.ts'
import { releaseTable } from './release-table.ts'
import { filesOfShard, parseShard, type Shard } from './shards.ts'
import { expectedSeconds, growth, recordedTimes, recordTimes, slowestLines } from './times.ts'

/** Suites that continue after an interruption or a failure, if the tree has not changed. */
const RESUMED = ['nightly', 'release', 'weekly']

export interface Outcome {
  readonly results: readonly FileResult[]
  /** What failed besides tests and their files. */
  readonly failures: readonly string[]
}

type Options = ReturnType<typeof parseCLI>['options']

interface Run {
  /** A suite of `test/suites.ts`, `all`, or `test` for the quick and the slow tests of some files. */
  readonly suite: string
  readonly filter: string[]
  readonly shard: Shard
  /** Whether the run has all tests of its suite or shard. */
  readonly isComplete: boolean
  readonly recordsTimes: boolean
  readonly options: Options
}

/** Runs the tests that the arguments of `npm test` select. The project must be built. */
export async function runSuite(args: readonly string[]): Promise<Outcome> {
  const release = resolve(process.env.TEST_RELEASE ?? 'release')
  const run = readRun(args, release)
  if (typeof run === 'string') return { results: [], failures: [run] }
  // Some tests read only the variable.
  if (run.suite === 'release') process.env.TEST_RELEASE = release

  const progress = progressOf(run, release)
  const outcome = await runFiles(run, progress)
  const { results, failures } = outcome
  const hasFailed = results.some(({ failed, errors }) => failed + errors.length > 0)
  if (!hasFailed && failures.length === 0) progress?.clear()

  if (run.suite === 'release') {
    const figures = results.flatMap((result) => result.figures)
    console.log(releaseTable(release, figures).join('\n'))
  }
  const seconds = Math.round(process.uptime() + (progress?.earlier.seconds ?? 0))
  if (run.recordsTimes) recordTimes(run.suite, results, seconds)
  return { results, failures: [...failures, ...reportTime(run, results, seconds)] }
}

/** Returns a text if the arguments are wrong. */
function readRun(args: readonly string[], release: string): Run | string {
  const recordsTimes = args.includes('--record')
  const words = args.filter((word) => word !== '--record')
  const parsed = parseCLI(['vitest', 'run', '--config=test/vitest.config.ts', ...words])
  const { filter } = parsed
  const { shard: shardText = '1/1', ...options } = parsed.options
  const suite = options.mode ?? (filter.length === 0 ? 'quick' : 'test')
  const shard = parseShard(shardText)
  if (shard === undefined) return `--shard ${shardText} is no shard: 2/4 is the second of four`
  const isComplete = filter.length === 0 && options.testNamePattern === undefined
  if (recordsTimes && (!isComplete || shard.count > 1))
    return '--record needs a whole suite: name no file, test or shard'
  if (suite === 'release' && !existsSync(release))
    return `${release} does not exist: run \`npm run release\` first, or set TEST_RELEASE`
  return { suite, filter, shard, isComplete, recordsTimes, options }
}

function progressOf({ suite, shard, isComplete }: Run, release: string): Progress | undefined {
  if (!isComplete || !RESUMED.includes(suite)) return undefined
  const tree = treeHash(suite === 'release' ? [join(release, 'SHA256SUMS')] : [])
  if (tree === undefined) return undefined
  return new Progress(`dist/progress/${suite}-${shard.index}-of-${shard.count}.json`, tree)
}

async function runFiles(run: Run, progress: Progress | undefined): Promise<Outcome> {
  // As `vitest run` sets them.
  Object.assign(process.env, { TEST: 'true', VITEST: 'true' })
  process.env.NODE_ENV ??= 'test'
  // Without `update: 'none'`, a test whose expected file is missing would write it, and pass.
  const defaults = { mode: run.suite, watch: false, update: 'none' } as const
  const { reporter: named = 'default', ...options } = run.options
  const reporter = [named].flat()
  const savesProgress: Reporter = {
    onTestModuleEnd(file) {
      if (vitest.state.getUnhandledErrors().length > 0) progress?.clear()
      else progress?.add(resultOf(file), process.uptime())
    },
  }
  const reporters = [...reporter, savesProgress]
  const vitest: Vitest = await createVitest('test', { ...defaults, ...options, reporters })
  try {
    await vitest.standalone()
    const selected = await selectFiles(vitest, run)
    if (selected.length === 0) return { results: [], failures: [nothingFound(run)] }
    const earlier = progress?.earlier.results ?? []
    if (earlier.length > 0) {
      console.log(
        `weir: ${earlier.length} of ${selected.length} files have already passed on this tree`,
      )
    }
    const open = selected.filter(({ path }) => !earlier.some((passed) => passed.path === path))
    const { testModules, unhandledErrors } = await vitest.runTestSpecifications(
      open.map(({ specification }) => specification),
      true,
    )
    // Such an error can come from any file, also from one that has passed.
    if (unhandledErrors.length > 0) progress?.clear()
    const unfinished = open.length - testModules.filter(hasEnded).length
    return {
      results: [...earlier, ...testModules.map(resultOf)],
      failures: [
        ...unhandledErrors.map((error) => `unhandled: ${(error as Error).message}`),
        ...(unfinished === 0 ? [] : [`${unfinished} files did not run to their end`]),
      ],
    }
  } finally {
    await vitest.close()
  }
}

function hasEnded(file: TestModule): boolean {
  return file.state() !== 'queued' && file.state() !== 'pending'
}

async function selectFiles(
  vitest: Vitest,
  { suite, filter, shard }: Run,
): Promise<{ path: string; specification: TestSpecification }[]> {
  const recorded = recordedTimes(suite)
  const files = (await vitest.getRelevantTestSpecifications(filter)).map((specification) => {
    const path = relative('.', specification.moduleId)
    // A file that runs alone takes more of a shard's time. All machines must divide alike.
    const runsAlone = specification.project.config.maxWorkers === 1
    return { path, seconds: expectedSeconds(recorded, path) * (runsAlone ? 3 : 1), specification }
  })
  return filesOfShard(files, shard)
}

function nothingFound({ suite, filter }: Run): string {
  const hint = `; \`npm run test:all -- ${filter.join(' ')}\` looks in all suites`
  return `no test was found${filter.length === 0 || suite === 'all' ? '' : hint}`
}

/**
 * Prints the times. CI sets `TEST_BUDGET_MINUTES`. A run above that budget fails if its files have
 * grown, and passes if only the machine is slow.
 */
function reportTime({ suite }: Run, results: readonly FileResult[], seconds: number): string[] {
  const total = `total time: ${Math.floor(seconds / 60)} min ${seconds % 60} s`
  const budget = process.env.TEST_BUDGET_MINUTES
  const isAbove = seconds > 60 * Number(budget)
  const verdict = `${isAbove ? 'ABOVE' : 'within'} the budget of ${budget} min`
  console.log(slowestLines(results).join('\n'))
  console.log(budget === undefined ? total : `${total}, ${verdict}`)
  const grown = isAbove ? growth(results, recordedTimes(suite)) : undefined
  return grown === undefined ? [] : [grown]
}
