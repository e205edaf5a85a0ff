import { readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

const IMPORT = /(?<=\b(?:from|import)[ (]')\.[^']*\.ts(?=')/g

/**
 * The test files of a release that may do something else than the present files of their names. CI
 * runs those anyway, against the same product.
 *
 * `tree` has the tests of the release. `changed` are the paths that this build has edited or removed, and
 * `isShared` names those that both runs take from this build. A test depends on the modules that it imports,
 * and on each other file whose name occurs in them.
 */
export function changedTests(
  tree: string,
  tests: readonly string[],
  changed: readonly string[],
  isShared: (path: string) => boolean,
): string[] {
  const own = changed.filter((path) => !isShared(path))
  const names = own.filter((path) => !path.endsWith('.ts')).map((path) => basename(path))
  return tests.filter((test) => {
    const modules = new Set([test])
    for (const path of modules) {
      const text = readFileSync(join(tree, path), 'utf8')
      if (own.includes(path) || names.some((name) => text.includes(name))) return true
      const imports = (text.match(IMPORT) ?? []).map((target) => join(dirname(path), target))
      for (const target of imports) if (!isShared(target)) modules.add(target)
    }
    return false
  })
}
