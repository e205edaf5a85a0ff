import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, test } from 'vitest'
import { noPython, PYTHON_PACKAGE } from '../clients/python-package.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { runIn } from './install.ts'

// The oldest and the newest version of the libraries that pyproject.toml declares.

const project = readFileSync(join(PYTHON_PACKAGE, 'pyproject.toml'), 'utf8')
const OLDEST = Array.from(project.matchAll(/"([\w-]+)>=([\d.]+)"/g), ([, name, version]) => {
  return `${name}==${version}`
})
const FOR_TESTS =
  'pytest adrf fastapi flask-cors django-cors-headers flask-limiter slowapi starlette httpx'
const RULE = { name: 'limits', limits: 'unlimited', limits_from_request: true }
const INSTALL_MS = 600_000

const nodes = nodesToClose()

describe.for([
  { age: 'oldest', packages: OLDEST },
  { age: 'newest', packages: [] },
])('the $age versions', ({ packages }) => {
  if (noPython !== undefined) {
    test('work', ({ skip }) => skip(noPython))
    return
  }
  const { folder } = temporaryFolder()
  const python = join(folder, 'python/bin/python')

  beforeAll(async () => {
    await runIn(folder, ['python3', '-m', 'venv', 'python'])
    const own = `${PYTHON_PACKAGE}[limits,rest-framework]`
    const install = [python, '-m', 'pip', 'install', '--quiet', '--no-compile']
    await runIn(folder, [...install, own, ...packages, ...FOR_TESTS.split(' ')])
  }, INSTALL_MS)

  async function runLimiters(rule: object, large: string) {
    const rules = { version: 1, rules: [rule] } as never
    const url = await (await nodes.create({ rules })).listen('127.0.0.1:0')
    const uri = `${url.replace('http', 'weir')}?deadline_ms=${PATIENCE_MS}`
    const script = join(import.meta.dirname, 'python/limiters.py')
    const { stdout, stderr } = await promisify(execFile)(python, [script, uri, large])
    const results = Object.entries<object>(JSON.parse(stdout))
    expect(results.length).toBeGreaterThanOrEqual(6)
    return { results, log: stderr }
  }

  test('pass the tests of the package', async () => {
    // Libraries that are not pinned may use what Python has deprecated.
    const options = ['-p', 'no:cacheprovider', '-W', 'ignore::DeprecationWarning']
    const pytest = [python, '-B', '-m', 'pytest', '--quiet', ...options]
    expect(await runIn(PYTHON_PACKAGE, pytest)).toMatch(/\d+ passed/)
  })

  test.for(['5000000/month', '100000000000/year', '1000/20 years'])(
    'count 5 in all workers of Flask-Limiter and slowapi, beside a route with %s',
    async (large) => {
      const { results, log } = await runLimiters(RULE, large)
      for (const [name, result] of results) {
        expect(result, name).toEqual({ largeIsShared: true, smallPassed: 5, statuses: [200, 429] })
      }
      expect(log).not.toContain('Weir rejects')
    },
  )

  test('name a missing rule, and limit each worker', async () => {
    const { results, log } = await runLimiters({ ...RULE, name: 'other' }, '10/day')
    for (const [name, result] of results) {
      expect(result, name).toMatchObject({ smallPassed: 20, statuses: [200, 429] })
    }
    expect(log).toMatch(/each process counts alone \(unknown_rule\).*limits_from_request: true/)
    expect(log).not.toContain('storage unreachable')
  })
})
