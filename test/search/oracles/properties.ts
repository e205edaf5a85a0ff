import { readFileSync } from 'node:fs'
import { testFiles } from '../../suites.ts'
import type { Oracle } from '../oracle.ts'
import { startVitest } from '../vitest-process.ts'

/** Each seed plays one of so many parts of the files, so that it takes seconds. With a prime, cores begin at different parts. */
const PARTS = 17
const IMPORTS = /('fast-check|\/(lattice-laws|property-runs)\.ts)'$/m

/** The longer suites are left out, because they need other programs. */
const FILES = testFiles()
  .filter(
    (path) =>
      !/\.(nightly|release|weekly)\./.test(path) && IMPORTS.test(readFileSync(path, 'utf8')),
  )
  .sort()

/** An experiment is a list of test files. fast-check shortens the input of a property itself. */
export const PROPERTIES: Oracle<readonly string[]> = {
  draw: (seed) => FILES.filter((_, at) => at % PARTS === seed % PARTS),
  async play(files, seed) {
    const words = ['--config=test/vitest.config.ts', '--maxWorkers=1', '--silent=true', ...files]
    return { wrong: await startVitest(words, { SEARCH_SEED: `${seed}` }).errors }
  },
  shorten({ experiment: files, wrong }) {
    const failed = files.filter((file) => wrong.some((line) => line.includes(file)))
    return failed.length > 0 ? failed : files
  },
}
