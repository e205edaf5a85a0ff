import { expect, test } from 'vitest'
import { runIn } from '../applications/install.ts'
import { runsAllCases } from '../support/main-cases.ts'
import { example } from '../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { folderOfTest, temporaryFolder } from '../support/temporary-folder.ts'
import {
  installPython,
  nodeWith,
  noPython,
  PYTHON_PACKAGE,
  pythonProgram,
  pythonWith,
} from './python-package.ts'

const { folder } = temporaryFolder()
let installed: Promise<void> | undefined

function install(): Promise<void> {
  installed ??= installPython(folder, PYTHON_PACKAGE, 'flask', 'pytest==9.2.0')
  return installed
}

if (runsAllCases()) {
  test('the fake node answers random calls like a real one', async ({ skip }) => {
    skip(noPython !== undefined, noPython)
    await install()
    const { url } = await nodeWith([
      { name: 'three', limits: [{ rate: '3/d' }] },
      { name: 'ten', limits: [{ rate: '10/d' }] },
      { name: 'none', limits: [{ rate: '0/d' }] },
      { name: 'own', limits: [{ rate: '5/d' }], limits_from_request: true },
    ])
    const output = await runIn(folder, pythonProgram(folder, 'fake_and_real.py', url))
    const { differences, seen } = JSON.parse(output)
    expect(differences).toEqual([])
    for (const what of [
      'under_limit',
      'over_limit',
      'blocked',
      'usage',
      'unknown_rule',
      'invalid_cost',
    ]) {
      expect(seen[what], what).toBeGreaterThan(3)
    }
  })
}

test('the tests of the manual pass with pytest', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  await install()
  const project = folderOfTest()
  const application = example('docs/applications/python.md', 'python', 'from weir.wsgi import')
  project.write('app.py', application.replace('on_failure', `deadline_ms=${PATIENCE_MS}, $&`))
  project.write('conftest.py', example('docs/tasks/testing.md', 'python', '# conftest.py'))
  project.write('test_app.py', example('docs/tasks/testing.md', 'python', '# test_app.py'))
  expect(await runIn(project.folder, [...pythonWith(folder), '-m', 'pytest'])).toContain('2 passed')
})
