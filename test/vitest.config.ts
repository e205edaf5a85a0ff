import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Tests that every change must pass, and that do not fit into the three minutes of `npm test`. */
const SLOW = 'test/**/*.slow.test.ts'

/** Tests that measure time, use new seeds, need other programs or take many minutes. */
const NIGHTLY = 'test/**/*.nightly.test.ts'

/** The files that each `--mode` leaves out. Without a mode, the quick and the slow tests run. */
const EXCLUDED: Readonly<Record<string, readonly string[]>> = {
  quick: [SLOW, NIGHTLY],
  slow: ['test/**/!(*.slow).test.ts'],
  nightly: [],
}

/** Deterministic tests: time is an argument, and there are no sockets. */
const CORE = [
  ...['crdt', 'core', 'rules', 'sim', 'defects'].map((folder) => `test/${folder}/**/*.test.ts`),
  'test/cluster/*.test.ts',
  'test/cluster/!(libp2p)/**/*.test.ts',
]

/** Real links between nodes in this process, most of which wait. */
const NETWORK = 'test/cluster/libp2p/**/*.test.ts'

/** Compares real nodes with a model of the documentation. */
const MODEL = 'test/model/*.test.ts'

/** Compares the public surface with its committed lists. Needs a fresh build. */
const SURFACE = 'test/compatibility/surface*.test.ts'

/** Installs the files of a release. They need no build of their own. */
const RELEASE = 'test/release/**/*.test.ts'

/** These tests measure nodes under full load, or build `dist/` again. */
const ALONE = [
  'test/e2e/three-nodes.test.ts',
  'test/e2e/npm-start.test.ts',
  'test/e2e/overload.test.ts',
  'test/e2e/upgrade/*.slow.test.ts',
  'test/e2e/**/*.nightly.test.ts',
  'test/model/*.nightly.test.ts',
]

/** Files that take more than ten seconds. They start first, so that no core is idle at the end. */
const LONG =
  /\/(bounds|regressions|sim\/command\/command|swarm|conformance\/cases|clear-text|snapshots|changed-limits|e2e\/command|package)\.test\.ts$/

class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const isLong = ({ moduleId }: TestSpecification) => LONG.test(moduleId)
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))]
  }
}

/** One more file at a time than there are cores, because each of these tests waits at times. */
const WAITING_WORKERS = availableParallelism() + 1

// All cores are used, although tests with real sockets measure time and slow each other down.
// Their timeouts are generous, and a test that waits polls a condition and ends as soon as it
// holds.
export default defineConfig(({ mode }) => {
  const skipped = [...(EXCLUDED[mode] ?? [NIGHTLY])]
  /** Real processes that run `dist/`, which is built first. */
  const processes = {
    globalSetup: ['test/e2e/fresh-build.ts'],
    testTimeout: 120_000,
    hookTimeout: 300_000,
  }
  return {
    test: {
      sequence: { sequencer: LongFilesFirst },
      projects: [
        {
          test: {
            name: 'core',
            include: CORE,
            exclude: skipped,
            pool: 'threads',
            maxWorkers: '100%',
            // Modules are loaded and compiled once per thread, not once per file.
            isolate: false,
            testTimeout: 60_000,
          },
        },
        {
          test: {
            name: 'unit',
            include: ['test/**/*.test.ts'],
            exclude: [...CORE, NETWORK, MODEL, SURFACE, RELEASE, 'test/e2e/**', ...skipped],
            pool: 'threads',
            maxWorkers: WAITING_WORKERS,
            isolate: false,
            testTimeout: 30_000,
            sequence: { groupOrder: 1 },
          },
        },
        {
          test: {
            name: 'network',
            include: [NETWORK],
            exclude: skipped,
            pool: 'threads',
            maxWorkers: WAITING_WORKERS,
            testTimeout: 30_000,
            sequence: { groupOrder: 2 },
          },
        },
        {
          test: {
            ...processes,
            name: 'e2e',
            include: ['test/e2e/**/*.test.ts', MODEL, SURFACE],
            exclude: [...ALONE, ...skipped],
            maxWorkers: WAITING_WORKERS,
            sequence: { groupOrder: 2 },
          },
        },
        {
          test: {
            ...processes,
            name: 'alone',
            include: ALONE,
            exclude: skipped,
            fileParallelism: false,
            sequence: { groupOrder: 3 },
          },
        },
        {
          test: {
            name: 'release',
            include: [RELEASE],
            exclude: skipped,
            testTimeout: 600_000,
            hookTimeout: 600_000,
            fileParallelism: false,
            sequence: { groupOrder: 4 },
          },
        },
      ],
    },
  }
})
