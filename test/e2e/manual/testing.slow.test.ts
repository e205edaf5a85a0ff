import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runIn } from '../../applications/install.ts'
import { example } from '../../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { repository } from '../../support/repository-copy.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

test('the test of the manual passes with the runner of Node', async () => {
  const { folder, write } = folderOfTest()
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(repository, join(folder, 'node_modules/weir'))
  symlinkSync(join(repository, 'node_modules/express'), join(folder, 'node_modules/express'))
  write('package.json', '{ "type": "module" }')
  const code = example('docs/tasks/testing.md', 'js')
  write('app.test.js', code.replace('onFailure', `deadlineMs: ${PATIENCE_MS}, $&`))
  const command = [process.execPath, '--test', '--test-reporter', 'tap', 'app.test.js']
  expect(await runIn(folder, command)).toContain('# pass 1')
})
