import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { ORACLE_NAMES } from '../../search/oracle.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

test('the search plays each oracle, in small and large clusters', {
  timeout: 900_000,
}, async () => {
  const flags = ['--seed', '5000', '--seeds', '2', '--save', folderOfTest().folder]
  const { stdout } = await promisify(execFile)(process.execPath, [
    'dist/test/search/main.js',
    ...flags,
  ])
    // Failures are printed to the standard output.
    .catch((error) => expect.fail(`${error.stdout}${error.message}`))
  for (const name of ORACLE_NAMES) expect(stdout).toMatch(new RegExp(`^${name} +2 .* 0$`, 'm'))
  expect(stdout).toMatch(/^swarm +2 +50 % of 2 /m)
})
