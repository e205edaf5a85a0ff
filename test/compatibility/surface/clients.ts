import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { PYTHON_PACKAGE } from '../../clients/python-package.ts'
import { repository } from '../../support/repository-copy.ts'

/** The classes and functions of the Python package. */
export function python(): string[] {
  const words = [join(import.meta.dirname, 'python.py'), PYTHON_PACKAGE]
  return execFileSync('python3', words, { encoding: 'utf8' }).trimEnd().split('\n')
}

/** The declarations of all packages of the Go module, without their documentation. */
export function go(): string[] {
  const cwd = join(repository, 'clients/go')
  const module = readFileSync(join(cwd, 'go.mod'), 'utf8').trim().split(/\n+/)
  if (!module.some((line) => line.startsWith('require'))) module.push('no dependencies')
  const run = (...words: string[]) =>
    execFileSync('go', words, { cwd, encoding: 'utf8' }).trimEnd().split('\n')
  const declarationsOf = (path: string) =>
    run('doc', '-all', path)
      .filter((line) => /^(func |type |const |var |[})]$|\t\w)/.test(line))
      .map((line) => line.replace('\t', '  '))
  const subpackages = run('list', './...').filter((path) => path.includes('/'))
  return [
    module.join('; '),
    ...declarationsOf('.'),
    ...subpackages.flatMap((path) => [`package ${path}`, ...declarationsOf(path)]),
  ]
}
