import { lstatSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { repository } from '../support/repository-copy.ts'

const read = (path: string) => readFileSync(join(repository, path), 'utf8')

test('clients/python/pyproject.toml has the version of package.json', () => {
  const [, version] = /^version = "(.*)"$/m.exec(read('clients/python/pyproject.toml')) ?? []
  expect(version).toBe(JSON.parse(read('package.json')).version)
})

test('clients/python has its own copy of the licence, so that a copy of the folder installs', () => {
  expect(lstatSync(join(repository, 'clients/python/LICENSE')).isFile()).toBe(true)
  expect(read('clients/python/LICENSE')).toBe(read('LICENSE'))
})
