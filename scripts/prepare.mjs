// What `npm start`, `npm test` and `npm run build` have in common: installed dependencies and a fresh
// build. Each step is one line with the time it took, and no step is repeated that has nothing to do.

import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('..', import.meta.url))

/** Scripts would build already. The others replace settings of an npm that runs this one. */
const INSTALL_FLAGS = [
  '--ignore-scripts',
  '--include=dev',
  '--no-global',
  '--no-dry-run',
  '--no-audit',
  '--no-fund',
]

/** What scripts/bundle.mjs reads, and what it writes. */
const BUNDLE_INPUTS = [
  'crdt',
  'cluster',
  'src',
  'sim',
  'ui',
  'scripts',
  'package.json',
  'node_modules/.package-lock.json',
]
const BUNDLE_OUTPUTS = ['dist/bin']
/** Has the fingerprints of both, as of the last build. */
const BUNDLE_RECORD = resolve(root, 'dist/bundled.txt')

/** A step that did not succeed; its output is already shown. `exitCode` is for the whole program. */
export class StepFailed extends Error {
  constructor(message, exitCode) {
    super(message)
    this.exitCode = exitCode
  }
}

/** Installs the dependencies if they are not those of the lockfile. */
export async function install() {
  // Older ones install, and then fail for reasons that say nothing.
  const { engines } = JSON.parse(readFileSync(resolve(root, 'package.json'), 'utf8'))
  const oldest = Number(engines.node.replace('>=', ''))
  if (Number.parseInt(process.versions.node, 10) < oldest) {
    throw new StepFailed(
      `weir: this is Node ${process.versions.node}; install Node ${oldest} or later, and try again`,
      1,
    )
  }
  if (installed()) return
  await step('installing dependencies (once, about a minute)', () => {
    const [command, args] = npm(['ci', ...INSTALL_FLAGS])
    return run(command, args)
  })
}

/** Checks and compiles these projects, or all. The compiler itself skips what has not changed. */
export async function compile(...projects) {
  await step('compiling', () => tool('typescript/bin/tsc', '-b', ...projects))
}

/** Makes the command `weir` and the library of what is written now. */
export async function bundle() {
  // Before the build, so that a change during it counts as not built.
  const inputs = fingerprint(BUNDLE_INPUTS)
  await step('building', () => run(process.execPath, ['scripts/bundle.mjs']))
  writeFileSync(BUNDLE_RECORD, inputs + fingerprint(BUNDLE_OUTPUTS))
}

/** Whether neither the sources nor the result have changed since the last call of `bundle`. */
export function bundled() {
  if (!existsSync(BUNDLE_RECORD)) return false
  const record = readFileSync(BUNDLE_RECORD, 'utf8')
  return record === fingerprint(BUNDLE_INPUTS) + fingerprint(BUNDLE_OUTPUTS)
}

/** A line that changes when a file at or below these paths is added, removed or written. */
function fingerprint(paths) {
  const hash = createHash('sha256')
  const add = (path) => {
    const found = statSync(resolve(root, path), { throwIfNoEntry: false })
    if (found?.isDirectory()) {
      for (const name of readdirSync(resolve(root, path)).sort()) add(join(path, name))
    } else hash.update(`${path} ${found?.size} ${found?.ctimeMs}\n`)
  }
  for (const path of paths) add(path)
  return `${hash.digest('hex')}\n`
}

/** Makes the types of the library of what was compiled. */
export async function declare() {
  await step('writing types', () => run(process.execPath, ['scripts/declarations.mjs']))
}

/** Runs one of our JavaScript tools. */
export function tool(script, ...args) {
  return run(process.execPath, [resolve(root, 'node_modules', script), ...args])
}

/**
 * Says what happens now, does it, and says how long it took. `work` resolves to the exit code and the
 * output of a child process; the output is shown only if the step failed.
 */
export async function step(name, work) {
  const startedMs = performance.now()
  process.stdout.write(`weir: ${name} ... `)
  const { code, output } = await work()
  const tookSeconds = ((performance.now() - startedMs) / 1000).toFixed(1)
  process.stdout.write(code === 0 ? `done in ${tookSeconds} s\n` : 'failed\n')
  if (code === 0) return
  process.stdout.write(`\n${output.trimEnd()}\n\n`)
  throw new StepFailed(`weir: ${name} failed; the lines above say why`, code)
}

/** Runs a program to its end. Signals to this process are passed on, so nothing is left behind. */
function run(command, args) {
  return new Promise((settle) => {
    const child = spawn(command, args, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'] })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        output += text
      })
    }
    let stoppedBy
    const stop = (signal) => {
      stoppedBy = signal
      child.kill(signal)
    }
    process.on('SIGINT', stop).on('SIGTERM', stop)
    const end = (code) => {
      process.off('SIGINT', stop).off('SIGTERM', stop)
      settle({ code, output })
    }
    child.on('error', (error) => {
      output += `${command}: ${error.message}\n`
      end(127)
    })
    child.on('close', (code, signal) => {
      const endedBy = stoppedBy ?? signal
      if (endedBy !== null) output += `stopped by ${endedBy}\n`
      end(endedBy === null ? code : 128 + constants.signals[endedBy])
    })
  })
}

/** Whether `node_modules` holds what the lockfile says, by the record that npm leaves there. */
export function installed() {
  const record = resolve(root, 'node_modules/.package-lock.json')
  if (!existsSync(record)) return false
  const have = packagesOf(record)
  const want = Object.entries(packagesOf(resolve(root, 'package-lock.json')))
  // The first entry is this package itself; optional ones may belong to another platform.
  return want.every(
    ([path, { version, optional }]) =>
      path === '' || (have[path] ? have[path].version === version : optional === true),
  )
}

function packagesOf(lockfile) {
  return JSON.parse(readFileSync(lockfile, 'utf8')).packages
}

/** The npm that runs us, so that the same npm installs; `npm` from the path otherwise. */
function npm(args) {
  const script = process.env.npm_execpath
  const known = script !== undefined && basename(script) === 'npm-cli.js'
  return known ? [process.execPath, [script, ...args]] : ['npm', args]
}
