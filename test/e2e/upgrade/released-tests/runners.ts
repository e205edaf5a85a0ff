import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { installPython, pythonWith } from '../../../clients/python-package.ts'
import { type Release, releasedFile } from '../released-build.ts'
import type { Outcome } from './outcome.ts'

// Each function runs tests in a folder of `writeMixedTree`, and throws if they cannot start.

/** Clients, middleware, stores and HTTP. `test/clients` also has scenarios for Python and Go. */
const VITEST_FOLDERS = ['test/sdk/', 'test/clients/', 'test/protocols/http/']
/**
 * Files with many random sequences, and the scenarios of clients, which wait for deadlines. They would
 * double the time of the slow suite's run.
 */
const LONG = /(^test\/clients\/.*|\/stores\/.*|\/same-as-alone|\/request-endings)\.slow\.test\.ts$/

/** The short or the long files among the quick and the slow tests. */
export function vitestFiles(tree: string, length: 'short' | 'long'): string[] {
  return VITEST_FOLDERS.flatMap((folder) =>
    filesIn(tree, folder, /(?<!\.nightly|\.release)\.test\.ts$/),
  ).filter((path) => LONG.test(path) === (length === 'long'))
}

/** The paths from the top of the tree. `folder` ends with a slash. */
export function filesIn(tree: string, folder: string, pattern: RegExp): string[] {
  return readdirSync(join(tree, folder), { recursive: true, encoding: 'utf8' })
    .map((path) => folder + path)
    .filter((path) => pattern.test(path))
}

/** A file without any result fails. */
export async function runVitest(tree: string, files: readonly string[]): Promise<Outcome[]> {
  const output = await outputIn(tree, [
    'env',
    'DIST_IS_FRESH=true',
    process.execPath,
    'node_modules/vitest/vitest.mjs',
    'run',
    '--config=test/vitest.config.ts',
    `--reporter=${join(import.meta.dirname, 'outcome-reporter.ts')}`,
    '--no-cache',
    '--update=none',
    // A released test that depends on the load of the machine cannot be corrected.
    '--retry=1',
    ...files,
  ])
  const report = join(tree, 'outcomes.json')
  if (!existsSync(report)) throw new Error(`Vitest has written no results:\n${output}`)
  const outcomes: Outcome[] = JSON.parse(readFileSync(report, 'utf8'))
  const lost = files.filter((file) => !outcomes.some(({ name }) => name.startsWith(file)))
  const message = 'It has not run.'
  return [...outcomes, ...lost.map((name): Outcome => ({ name, state: 'failed', message }))]
}

export async function runPytest(tree: string, release: Release): Promise<Outcome[]> {
  const project = releasedFile(release, 'clients/python/pyproject.toml')
  const pinned = project.match(/[\w-]+==[\d.]+/g) ?? []
  const tools = pinned.filter((tool) => !/^(mypy|ruff)=/.test(tool))
  await installPython(tree, join(tree, 'clients/python'), ...new Set(tools))
  const options = ['-rA', '--tb=no', '--show-capture=no', '--continue-on-collection-errors']
  // With `-vv`, the summary has whole messages.
  const words = [...pythonWith(tree), '-m', 'pytest', ...options, '-vv', 'tests']
  const output = await outputIn(join(tree, 'clients/python'), words)
  const lines = [...output.matchAll(/^(PASSED|FAILED|ERROR) (tests\/.*?)(?: - (.*))?$/gm)]
  if (lines.length === 0) throw new Error(`pytest has run no tests:\n${output}`)
  return lines.map(([, state, name = '', message = '']) => ({
    name: `clients/python/${name.replaceAll('::', ' > ')}`,
    state: state === 'PASSED' ? 'passed' : 'failed',
    message,
  }))
}

interface GoEvent {
  readonly Action: string
  readonly Test?: string
  readonly Output?: string
}

const GO_STATES = new Map<string, Outcome['state']>([
  ['pass', 'passed'],
  ['fail', 'failed'],
  ['skip', 'skipped'],
])

export async function runGoTest(tree: string): Promise<Outcome[]> {
  const words = ['go', 'test', '-json', '-count=1', '-vet=off', './...']
  const output = await outputIn(join(tree, 'clients/go'), words)
  const events = (output.match(/^\{.*\}$/gm) ?? []).map((line): GoEvent => JSON.parse(line))
  const names = new Set(events.flatMap(({ Test }) => Test ?? []))
  if (names.size === 0) {
    const text = output.replace(/^\{.*\}\n/gm, '') + events.map(({ Output }) => Output).join('')
    throw new Error(`The tests of Go do not compile. If they use internals, add a repair:\n${text}`)
  }
  return [...names].map((name) => {
    const own = events.filter(({ Test }) => Test === name)
    // A test without an end has crashed.
    const state = own.map(({ Action }) => GO_STATES.get(Action)).findLast(Boolean) ?? 'failed'
    return {
      name: `clients/go > ${name}`,
      state,
      message: own.map(({ Output }) => Output).join(''),
    }
  })
}

/** All that a program prints, whatever its exit code is. */
function outputIn(cwd: string, [program = '', ...words]: readonly string[]): Promise<string> {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST'))
  const options = {
    cwd,
    env: { ...Object.fromEntries(inherited), NO_COLOR: '1' },
    maxBuffer: 2 ** 26,
  }
  return new Promise((resolve) => {
    execFile(program, words, options, (_error, stdout, stderr) => resolve(`${stdout}\n${stderr}`))
  })
}
