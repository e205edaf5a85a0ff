import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { PlantedTree, type Sources } from '../../guards/planted-tree.ts'
import { readSource, SMALLEST_SOURCES } from '../../support/installation/smallest-sources.ts'
import { example, lineOf } from '../../support/manual/page-examples.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

// `npm test` itself: whatever goes wrong shows in its last line and in its exit code.

const CONFIGURATION = [
  'vitest.config',
  'suites',
  'e2e/fresh-build',
  ...['file-result', 'progress', 'release-table', 'run-suite', 'shards', 'times'].map(
    (name) => `runner/${name}`,
  ),
  'support/compiled-sources',
  'support/fixed-seed',
  'support/installation/built-release',
  'support/patience',
  'support/property-runs',
  'support/repository-copy',
  'support/run-folder',
  'support/state-folder',
]
/** The planted tests need none of the programs that these build. */
const BUILDS = ['e2e/upgrade/build-releases', 'deploy/build-helm']
const tests = Object.fromEntries([
  ...CONFIGURATION.map((name) => [`test/${name}.ts`, readSource(`test/${name}.ts`)]),
  ...BUILDS.map((name) => [`test/${name}.ts`, 'export const setup = (): undefined => undefined']),
])

let tree: PlantedTree | undefined
afterEach(() => tree?.remove())

function npmTest(sources: Sources, flags: readonly string[] = [], args: readonly string[] = []) {
  return runInTree(sources, [process.execPath, ...flags, 'scripts/test.mjs', ...args])
}

interface Ending {
  readonly status: number | null
  readonly lines: string[]
}

function runInTree(sources: Sources, command: readonly string[]): Ending {
  return runIn(plant(sources), command)
}

function plant(sources: Sources): string {
  tree = new PlantedTree({ ...SMALLEST_SOURCES, ...tests, ...sources })
  return tree.root
}

function runIn(root: string, [program = '', ...words]: readonly string[]): Ending {
  const env = Object.entries(process.env).filter(
    ([name]) => !/^(VITEST|TEST|NODE_ENV|WEIR)/.test(name),
  )
  const { status, stdout } = spawnSync(program, words, {
    cwd: root,
    encoding: 'utf8',
    env: Object.fromEntries(env),
  })
  return { status, lines: stdout.trimEnd().split('\n') }
}

const vitest = "import { expect, test } from 'vitest'\n"

test('good work ends with what passed and what was skipped, and why', () => {
  const good = `${vitest}
test('holds', () => expect(1).toBe(1))

test('waits for root', ({ skip }) => skip('not root'))`
  const command = lineOf(example('README.md', 'sh', 'npm test'), 'npm test')
  const { status, lines } = runInTree({ 'test/good.test.ts': good }, command.split(' '))
  expect(lines.at(-1), lines.join('\n')).toBe('1 passed, 0 failed, 1 skipped')
  expect(lines).toContain('skipped: test/good.test.ts > waits for root: not root')
  expect(lines.join('\n')).toMatch(/ s {2}test\/good\.test\.ts\ntotal time: \d+ min \d+ s$/m)
  expect(lines.join('\n')).not.toContain('installing')
  expect(status).toBe(0)
})

test.each([
  ['60', 'within the budget of 60 min'],
  ['0', 'ABOVE the budget of 0 min'],
])('a run that CI gives %s minutes is %s, and passes', (minutes, verdict) => {
  const good = `${vitest}\ntest('holds', () => expect(1).toBe(1))`
  const command = ['env', `TEST_BUDGET_MINUTES=${minutes}`, process.execPath, 'scripts/test.mjs']
  const { status, lines } = runInTree({ 'test/good.test.ts': good }, command)
  expect(lines.find((line) => line.startsWith('total time'))).toContain(verdict)
  expect(status).toBe(0)
})

test('a run leaves nothing in the temporary directory', () => {
  const untidy = `import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
${vitest}
test('forgets a folder', () => expect(mkdtempSync(tmpdir().concat('/left-'))).toContain('left-'))`
  const { folder } = folderOfTest()
  const variables = [`TMPDIR=${folder}`, 'NODE_DISABLE_COMPILE_CACHE=1']
  const command = ['env', ...variables, process.execPath, 'scripts/test.mjs']
  const { lines } = runInTree({ 'test/untidy.test.ts': untidy }, command)
  expect(lines.at(-1), lines.join('\n')).toBe('1 passed, 0 failed')
  expect(readdirSync(folder)).toEqual([])
})

test('a failing test, a file that does not load, a hook and a lint error each count as a failure', () => {
  const { status, lines } = npmTest({
    'test/bad.test.ts': `${vitest}\ntest('breaks', () => expect(1).toBe(2))`,
    'test/broken.test.ts': "throw new Error('cannot load')\n\nexport {}",
    'test/unready.test.ts': `${vitest.replace('expect', 'beforeAll')}
beforeAll(() => {
  throw new Error('cannot begin')
})

test('never runs', () => undefined)`,
    'src/untyped.ts': 'export let x: any',
  })
  expect(lines.at(-1)).toBe('0 passed, 4 failed, 1 skipped')
  expect(status).toBe(1)
})

test('nothing is tested when the build fails', () => {
  const { status, lines } = npmTest({
    'src/wrong.ts': "export const count: number = 'one'",
    'test/good.test.ts': `${vitest}\ntest('holds', () => expect(1).toBe(1))`,
  })
  expect(lines.at(-1)).toBe('0 passed, 1 failed')
  expect(lines.join('\n')).toContain('src/wrong.ts(1,14): error TS2322')
  expect(status).toBe(1)
})

test('a Node that cannot build is told which one can', () => {
  const older = `Object.defineProperty(process.versions, 'node', { value: '24.9.0' })`
  const { status, lines } = npmTest({}, ['--import', `data:text/javascript,${older}`])
  expect(lines[0]).toMatch(/^failed: weir: this is Node 24\.9\.0; install Node 26 or later/)
  expect(status).toBe(1)
})

test('no tests at all is not a success', () => {
  const { status, lines } = npmTest({})
  expect(lines).toContain('failed: no test was found')
  expect(lines.at(-1)).toBe('0 passed, 1 failed')
  expect(status).toBe(1)
})

test.each([
  [[], ['plain', 'random', 'sampled']],
  [['--mode', 'slow'], ['long.slow']],
  [
    ['--mode', 'nightly'],
    ['long.slow', 'partly.nightly', 'sampled', 'timed.nightly'],
  ],
  [
    ['--mode', 'release'],
    ['install.release', 'partly.nightly'],
  ],
  [['--mode', 'weekly'], ['bench.weekly']],
  [
    ['--mode', 'all'],
    [
      'bench.weekly',
      'install.release',
      'long.slow',
      'partly.nightly',
      'plain',
      'random',
      'sampled',
      'timed.nightly',
    ],
  ],
  [
    ['test/part/timed.nightly.test.ts', 'install.release'],
    ['install.release', 'timed.nightly'],
  ],
  [['test/part'], ['long.slow', 'plain', 'random', 'sampled']],
])('the arguments %j run %j', (args, expected) => {
  const skipped = "import { test } from 'vitest'\n\ntest('is listed', ({ skip }) => skip())"
  const sources = {
    'test/support/quick-sample.ts': readSource('test/support/quick-sample.ts'),
    'test/part/plain.test.ts': skipped,
    'test/part/sampled.test.ts': `import '../support/quick-sample.ts'\n${skipped}`,
    'test/part/random.test.ts': `import 'fast-check'\n${skipped}`,
    'test/part/main-cases.ts': 'export {}',
    'test/part/partly.nightly.test.ts': `import './main-cases.ts'\n${skipped}`,
    'test/part/install.release.test.ts': skipped,
    'test/part/long.slow.test.ts': `import './main-cases.ts'\n${skipped}`,
    'test/part/bench.weekly.test.ts': skipped,
    'release/SHA256SUMS': '',
    'test/part/timed.nightly.test.ts': skipped,
  }
  const { lines } = npmTest(sources, [], args)
  const run = lines.flatMap((line) => /^skipped: test\/part\/(.*)\.test\.ts/.exec(line)?.[1] ?? [])
  expect(run.sort()).toEqual(expected)
})

/** A test that adds its name to `ran.log`, and runs `code` if `fault.log` exists. */
function logging(name: string, code = 'return'): string {
  return `import { appendFileSync, existsSync } from 'node:fs'
${vitest}
test('runs', () => {
  appendFileSync('ran.log', '${name} ')
  if (existsSync('fault.log')) ${code}
  expect(1).toBe(1)
})`
}

/** A clone with three files that run one after the other. The second has the fault. */
function longSuite(suite: string, fault: string) {
  const path = (name: string) => `test/e2e/${name}.${suite}.test.ts`
  const root = plant({
    '.gitignore': readSource('.gitignore'),
    'release/SHA256SUMS': 'first',
    'fault.log': '',
    [`test/runner/times/${suite}.txt`]: `9 ${path('a')}\n8 ${path('b')}\n7 ${path('c')}`,
    [path('a')]: logging('a'),
    [path('b')]: logging('b', fault),
    [path('c')]: logging('c'),
  })
  runIn(root, ['git', 'init', '--quiet'])
  const run = (...args: string[]) => {
    writeFileSync(join(root, 'ran.log'), '')
    const { lines } = runIn(root, [process.execPath, 'scripts/test.mjs', '--mode', suite, ...args])
    return { lines, ran: readFileSync(join(root, 'ran.log'), 'utf8').trim() }
  }
  return { root, run, repair: () => rmSync(join(root, 'fault.log')) }
}

test('a killed run continues where it was, and the run after a complete one begins again', () => {
  const kill = 'for (const pid of [process.ppid, process.pid]) process.kill(pid, 9)'
  const { run, repair } = longSuite('nightly', kill)
  expect(run().ran).toBe('a b')
  repair()
  const { ran, lines } = run()
  expect(ran).toBe('b c')
  expect(lines).toContain('weir: 1 of 3 files have already passed on this tree')
  expect(lines.at(-1), lines.join('\n')).toBe('3 passed, 0 failed')
  expect(run().ran).toBe('a b c')
})

test('after a failure only the failed file runs, until a source or the release changes', () => {
  const { root, run } = longSuite('release', "throw new Error('wrong')")
  expect(run().ran).toBe('a b c')
  const { ran, lines } = run()
  expect(ran).toBe('b')
  expect(lines.at(-1), lines.join('\n')).toBe('2 passed, 1 failed')
  writeFileSync(join(root, 'release/SHA256SUMS'), 'second')
  expect(run().ran).toBe('a b c')
  writeFileSync(join(root, 'README.md'), '# Changed\n')
  expect(run().ran).toBe('a b c')
})

test('an error that no test catches is not forgotten by the next run', () => {
  const { run } = longSuite('nightly', "void Promise.reject(new Error('lost'))")
  for (const { lines } of [run(), run()]) expect(lines).toContain('failed: unhandled: lost')
})

test('shards together run each file once', () => {
  const { run } = longSuite('weekly', 'return')
  expect([run('--shard', '1/2').ran, run('--shard=2/2').ran]).toEqual(['a', 'b c'])
  expect(run('--shard', '3/2').lines).toContain(
    'failed: --shard 3/2 is no shard: 2/4 is the second of four',
  )
})

test('a suite that has outgrown its budget fails, until its times are recorded again', () => {
  const root = plant({
    'test/long.test.ts': `import { test } from 'vitest'

test('takes long', () => new Promise((done) => setTimeout(done, 5_000)))`,
  })
  const command = ['env', 'TEST_BUDGET_MINUTES=0', process.execPath, 'scripts/test.mjs']
  expect(runIn(root, command).lines.join('\n')).toMatch(
    /^failed: the suite has outgrown its budget, most of all test\/long.test.ts/m,
  )
  expect(runIn(root, [...command, '--record']).status).toBe(0)
  expect(runIn(root, command).status).toBe(0)
})
