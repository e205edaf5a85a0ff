import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runIn } from '../applications/install.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { installPython, noPython, PYTHON_PACKAGE, pythonWith } from './python-package.ts'

const PINNED = /(?<=")(adrf|django|djangorestframework|fastapi|flask|pytest|starlette)==[\d.]+/g
const nodes = nodesToClose()

test('each framework of Python passes the scenarios of the middleware', async ({ skip }) => {
  skip(noPython !== undefined, noPython)
  const { folder } = folderOfTest()
  const project = readFileSync(join(PYTHON_PACKAGE, 'pyproject.toml'), 'utf8')
  await installPython(folder, PYTHON_PACKAGE, ...(project.match(PINNED) ?? []))
  const file = join(import.meta.dirname, 'middleware-scenarios.json')
  const { rules } = JSON.parse(readFileSync(file, 'utf8'))
  const permits = { algorithm: 'concurrency', count: 3, expires: '1h' }
  rules.rules.push({ name: 'five-and-permits', limits: [{ rate: '5/d' }, permits] })
  const url = await (await nodes.create({ rules })).listen('127.0.0.1:0')
  const output = await runIn(PYTHON_PACKAGE, [
    ...['env', `WEIR_TEST_URL=${url}`, ...pythonWith(folder), '-B', '-m', 'pytest'],
    ...['--quiet', '-p', 'no:cacheprovider', 'tests/test_scenarios.py'],
  ])
  expect(output).toMatch(/^\d+ passed in /m)
})
