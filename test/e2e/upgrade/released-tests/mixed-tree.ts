import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { repository } from '../../../support/repository-copy.ts'
import { commitOf, type Release } from '../released-build.ts'

/** Repairs a file of the released tests that uses a changed internal name. */
export interface Repair {
  readonly file: string
  /** Each occurrence is replaced. */
  readonly find: string
  readonly replace: string
}

const SOURCES = ['crdt', 'cluster', 'src', 'sim']
const PRODUCT = [...SOURCES, 'ui', 'clients', 'package.json']
const BUILT = [...SOURCES, 'ui', 'bin', 'types'].map((name) => `dist/${name}`)
/** These files of `test/support/` put nodes together from internal parts, so they are of this build. */
const NODE_FIXTURES = [
  'core/entries.ts',
  'http/http-servers.ts',
  'in-process/memory-cluster.ts',
  'in-process/memory-node.ts',
]
const CLIENT_TESTS = /^clients\/(python\/tests(\/|$)|go\/.*_test\.go$)/

/**
 * Fills a folder with the tests and the manual of a release, and the product of this build.
 *
 * @throws Error if a repair does not apply.
 */
export function writeMixedTree(folder: string, release: Release, repairs: readonly Repair[]): void {
  const commit = commitOf(release)
  const files = git('ls-tree', '-r', '--name-only', commit)
  const kept = files.filter((path) => !isProduct(path))
  const archive = join(folder, 'release.tar')
  git('archive', '--output', archive, commit, ...kept)
  execFileSync('tar', ['-xf', archive], { cwd: folder })
  rmSync(archive)
  for (const path of [...PRODUCT, ...BUILT]) {
    const options = { recursive: true, verbatimSymlinks: true, filter: isCopied }
    cpSync(join(repository, path), join(folder, path), options)
  }
  symlinkSync(join(repository, 'node_modules'), join(folder, 'node_modules'), 'dir')
  forwardMovedModules(folder, commit)
  forwardNodeFixtures(folder, files)
  for (const repair of repairs) apply(repair, folder)
}

/** The files of a release that this build has edited or removed. */
export function changedSince(release: Release): string[] {
  return git('diff', '--name-only', '--no-renames', '--diff-filter=a', commitOf(release))
}

function isProduct(path: string): boolean {
  return PRODUCT.includes(path.split('/')[0] ?? '') && !CLIENT_TESTS.test(path)
}

/** The compiler leaves the output of deleted files, which must not let a test pass. */
function isCopied(file: string): boolean {
  const path = relative(repository, file)
  const [, module] = /^dist\/((?:crdt|cluster|src|sim)\/.*)\.js$/.exec(path) ?? []
  if (module !== undefined) return existsSync(join(repository, `${module}.ts`))
  return !CLIENT_TESTS.test(path) && !/\.(map|tsbuildinfo)$/.test(path)
}

/** Tests import the compiled modules. Each one that has moved is exported from its former place. */
function forwardMovedModules(folder: string, commit: string): void {
  const moves = git('diff', '--name-status', '-M', '-l0', '--diff-filter=R', commit, ...SOURCES)
  const compiled = (path: string) => join(folder, 'dist', path.replace(/ts$/, 'js'))
  for (const move of moves.filter((line) => line.endsWith('.ts'))) {
    const [, from = '', to = ''] = move.split('\t')
    forward(compiled(from), compiled(to))
  }
}

function forwardNodeFixtures(folder: string, files: readonly string[]): void {
  // As deep as `test/`, so that its imports find the product.
  const present = join(folder, 'present-test')
  cpSync(join(repository, 'test'), present, { recursive: true })
  for (const fixture of NODE_FIXTURES) {
    const isFixture = (path: string) =>
      path.startsWith('test/support/') && basename(path) === basename(fixture)
    for (const path of files.filter(isFixture)) {
      forward(join(folder, path), join(present, 'support', fixture))
    }
  }
}

function forward(from: string, to: string): void {
  mkdirSync(dirname(from), { recursive: true })
  writeFileSync(from, `export * from ${JSON.stringify(to)}\n`)
}

function apply({ file, find, replace }: Repair, folder: string): void {
  const text = readFileSync(join(folder, file), 'utf8')
  if (!text.includes(find)) throw new Error(`${file} has no "${find}": remove this repair`)
  writeFileSync(join(folder, file), text.split(find).join(replace))
}

function git(...words: string[]): string[] {
  const output = execFileSync('git', words, { cwd: repository, encoding: 'utf8' })
  return output.split('\n').filter((line) => line !== '')
}
