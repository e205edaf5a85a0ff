import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { CACHE } from '../../../bench/harness/go-program.ts'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'

/** The commits of the releases. */
const COMMITS = {
  '0.1.0': 'af174473dff4dd8de5d53424df506f76fccb0861',
  '0.2.0': '5a7a0d5a3b097deac5994db9312e6439ad6fcd80',
  '0.3.0': '9402b7a09b1990f9e10f0fb380df19b29aea8190',
  '0.4.0': '826ab46f6f52fdda648b9b13517d2325231284b7',
  '0.5.0': '71a15bb94984ddcde0fb6dd986cd3b21d96c3846',
  '0.6.0': 'e39ee7a88e36ec83c9c7c0e4903f087aa35302ba',
  '0.7.0': 'fb6100c9dd6a389cfe868c8f1409fcb50bd8417a',
  '0.8.0': '837789e0ac8a2dc918b54651c61611d9f1e12e6d',
} as const

export type Release = keyof typeof COMMITS

export const RELEASES = Object.keys(COMMITS) as readonly Release[]

/** The only release whose nodes run in one cluster with nodes of this build. */
export const PREVIOUS_RELEASE: Release = '0.8.0'

const COMMAND = 'dist/bin/main.js'

/** `WEIR_COMMAND` ends with `COMMAND`. */
const repository = dirname(dirname(dirname(WEIR_COMMAND)))

/** Why the release cannot be built here; undefined if it can, or has been. */
export function releaseMissing(release = PREVIOUS_RELEASE): string | undefined {
  return existsSync(cacheFolder(release)) ? undefined : commitMissing(release)
}

export function commitOf(release: Release): string {
  return COMMITS[release]
}

/** Why the files of the release cannot be read here; undefined if they can. */
export function commitMissing(release: Release): string | undefined {
  const commit = COMMITS[release]
  const found = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: repository })
  if (found.status === 0) return undefined
  return `the history does not contain release ${release} (${commit.slice(0, 7)}): fetch all of it`
}

/**
 * Builds the release from the history, unless an earlier run has. Returns the file of its command.
 *
 * @throws Error if a step fails.
 */
export function releasedCommand(release = PREVIOUS_RELEASE): string {
  const folder = cacheFolder(release)
  if (!existsSync(folder)) build(release, folder)
  return join(folder, COMMAND)
}

/** The text of a file in the repository at a release. */
export function releasedFile(release: Release, path: string): string {
  const words = ['show', `${COMMITS[release]}:${path}`]
  return execFileSync('git', words, { cwd: repository, encoding: 'utf8' })
}

/** The paths of the files in these folders of the repository at a release. */
export function releasedPaths(release: Release, ...folders: readonly string[]): string[] {
  const words = ['ls-tree', '-r', '--name-only', COMMITS[release], '--', ...folders]
  return execFileSync('git', words, { cwd: repository, encoding: 'utf8' }).trimEnd().split('\n')
}

/** Outside the work tree, whose tools would check these files too. */
function cacheFolder(release: Release): string {
  return join(CACHE, `weir-release-${COMMITS[release]}`)
}

/** The folder gets its name when it is complete: an interrupted build is never used. */
function build(release: Release, folder: string): void {
  console.error(`building release ${release} ...`)
  mkdirSync(CACHE, { recursive: true })
  const unfinished = mkdtempSync(`${folder}-`)
  try {
    const archive = join(unfinished, 'release.tar')
    execFileSync('git', ['archive', '--output', archive, COMMITS[release]], { cwd: repository })
    const run = (command: string, ...args: string[]) => {
      execFileSync(command, args, { cwd: unfinished, stdio: ['ignore', 'ignore', 'inherit'] })
    }
    run('tar', '-xf', archive)
    rmSync(archive)
    // Its own build would also compile all sources and their types, which the command does not need.
    run('npm', 'ci', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline')
    run(process.execPath, 'scripts/bundle.mjs')
    renameSync(unfinished, folder)
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true })
    // Another process may have been faster.
    if (!existsSync(folder)) throw error
  }
}
