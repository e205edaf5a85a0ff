import { availableParallelism } from 'node:os'
import { basename, relative } from 'node:path'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { expectedSeconds, recordedTimes } from './runner/times.ts'
import { filesOutside, testFiles } from './suites.ts'
import { compiledSources } from './support/compiled-sources.ts'
import { PATIENCE_MS } from './support/patience.ts'

/** The folders whose nightly tests run alone, unless a list below names them. */
const REAL = 'test/{e2e,model,applications,clients}/**'

/** Tests with real processes, and those that need a process of their own. */
const E2E = [
  'test/e2e/**/*.test.ts',
  'test/model/*.{slow,nightly}.test.ts',
  'test/{applications,clients}/*.nightly.test.ts',
  'test/compatibility/surface*.test.ts',
  'test/cluster/libp2p/lifecycle*.test.ts',
]

/** Nightly tests of real processes that pass on a busy machine, so they run beside the simulator. */
const PATIENT = [
  'advisories',
  'age',
  'alerts',
  'budgets',
  'build',
  'bundlers',
  'changed-limits',
  'config-stream',
  'count-failed',
  'demo-convergence',
  'first-steps',
  'live-page-quotas',
  'managed-limits',
  'missing-node',
  'nextjs-node',
  'npm-search',
  'npm-test',
  'ordinary-events',
  'other-languages',
  'placement',
  'plans',
  'recipes',
  'recovery',
  'restarted-limits',
  'returned-tokens',
  'rollouts',
  'several-rules',
  'sim-examples',
  'sim-threads',
  'trial',
]

/**
 * Nightly tests that mostly wait, but need timely answers. They run beside each other, while nothing
 * else does.
 */
const WAITING = [
  'adaptive-limits',
  'demo-page',
  'dev-ports',
  'envoy',
  'envoy-quota-changes',
  'envoy-quota-filter',
  'envoy-quotas',
  'fetch-runtimes',
  'fragments',
  'gateways',
  'guide-commands',
  'history',
  'key-rotation',
  'monitoring',
  'outsiders',
  'pods',
  'provider-recipe',
  'proxies',
  'proxy-failures',
  'proxy-headers',
  'python-asyncio',
  'python-greenlets',
  'six-questions',
  'trial-envoy',
  'trial-proxies',
  'workers',
]

/** These tests put nodes under full load, measure time, or build `dist/` again. */
const ALONE = [
  'test/e2e/**/npm-start*.test.ts',
  'test/!(release|bench)/**/*.{release,weekly}.test.ts',
]

/** These need the builds of earlier releases. */
const UPGRADES = 'test/e2e/upgrade/**/*.slow.test.ts'

const nightly = (names: readonly string[]) => names.map((name) => `${REAL}/${name}.nightly.test.ts`)

/** Installs the files of a release. They need no build of their own. */
const RELEASE = 'test/release/**/*.test.ts'

const BUILD_RELEASES = 'test/e2e/upgrade/build-releases.ts'
/** What the first run of a suite builds before its tests. Later runs find it in a cache. */
const BUILDS_OF_SUITE: Readonly<Partial<Record<string, readonly string[]>>> = {
  slow: [BUILD_RELEASES],
  nightly: [BUILD_RELEASES, 'test/deploy/build-helm.ts'],
}

/**
 * Quick tests run much code for a short time, so V8 would spend up to a third of the processor time on
 * optimising it.
 */
const LESS_OPTIMISING = ['--no-turbo-inlining']

/** Long files start first, so that no core is idle at the end. */
class LongFilesFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const recorded = recordedTimes(this.ctx.vite.config.mode)
    const seconds = ({ moduleId }: TestSpecification) =>
      expectedSeconds(recorded, relative('.', moduleId))
    // A worker is used again only while files of `unit` follow each other.
    const rank = ({ project }: TestSpecification) => Number(project.name === 'unit')
    return (await super.sort(files)).toSorted(
      (one, other) => rank(one) - rank(other) || seconds(other) - seconds(one),
    )
  }
}

export default defineConfig(({ mode }) => {
  const excluded = filesOutside(mode, process.argv.slice(2))
  // `npm test` has compiled everything.
  const plugins = process.env.DIST_IS_FRESH === undefined ? [] : [compiledSources]
  // Projects do not inherit the mode.
  const env = { TEST_SUITE: mode }
  const setupFiles = ['test/support/fixed-seed.ts', 'test/support/state-folder.ts']
  const patient = {
    testTimeout: 3 * PATIENCE_MS,
    hookTimeout: 5 * PATIENCE_MS,
    expect: { poll: { timeout: PATIENCE_MS, interval: 20 } },
    // The simulator makes many objects that do not live long.
    execArgv: ['--max-semi-space-size=64', ...(mode === 'quick' ? LESS_OPTIMISING : [])],
  }
  // More files at a time than there are cores, because many tests wait. A slow test starts several
  // processes. With more such files, the nodes of a slow machine miss their deadlines.
  const parallel = {
    ...patient,
    maxWorkers: availableParallelism() + (mode === 'slow' ? 1 : 2),
    sequence: { groupOrder: 2 },
  }
  /** Real processes run `dist/`, which is built first. */
  const globalSetup = ['test/e2e/fresh-build.ts']
  const impatient = testFiles().filter(
    (path) =>
      path.endsWith('.nightly.test.ts') && !PATIENT.includes(basename(path, '.nightly.test.ts')),
  )
  const waiting = {
    ...patient,
    exclude: excluded,
    maxWorkers: availableParallelism() + 1,
    sequence: { groupOrder: 3 },
  }
  const projects = [
    {
      ...parallel,
      name: 'e2e',
      include: E2E,
      exclude: [...ALONE, UPGRADES, ...impatient, ...excluded],
      globalSetup,
    },
    {
      ...parallel,
      name: 'unit',
      include: ['test/**/*.test.ts'],
      exclude: [...E2E, ...ALONE, RELEASE, ...excluded],
      // Modules are loaded once for each worker, not once for each file.
      isolate: false,
    },
    { ...waiting, name: 'waiting', include: nightly(WAITING), globalSetup },
    {
      ...parallel,
      name: 'upgrades',
      include: [UPGRADES],
      exclude: excluded,
      globalSetup: [...globalSetup, BUILD_RELEASES],
    },
    {
      ...patient,
      name: 'alone',
      include: [...ALONE, ...nightly(['*'])],
      exclude: [...nightly([...PATIENT, ...WAITING]), ...excluded],
      globalSetup,
      fileParallelism: false,
      sequence: { groupOrder: 4 },
    },
    {
      name: 'release',
      include: [RELEASE],
      exclude: excluded,
      testTimeout: 600_000,
      hookTimeout: 600_000,
      fileParallelism: false,
      // The files that users get are tested first.
      sequence: { groupOrder: 1 },
    },
  ]
  return {
    test: {
      globalSetup: ['test/support/run-folder.ts', ...(BUILDS_OF_SUITE[mode] ?? [])],
      sequence: { sequencer: LongFilesFirst },
      projects: projects.map((test) => ({ plugins, test: { ...test, env, setupFiles } })),
    },
  }
})
