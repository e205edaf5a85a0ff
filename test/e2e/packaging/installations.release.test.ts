import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  COMPILERS,
  KINDS_OF_MODULE,
  typedProgram,
} from '../../support/installation/typed-program.ts'
import { copyRepository, repository } from '../../support/repository-copy.ts'

// Installs Weir in every way into empty projects, with the real npm.

const folder = mkdtempSync(join(tmpdir(), 'weir-installations-'))
const clone = join(folder, 'weir')
const environment = Object.fromEntries(
  // Those of the npm that runs this test are not for the ones here.
  Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_ENV|VITEST|TEST)/.test(name)),
)
const { exports, version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'))
const specifiers = Object.keys(exports)
  .filter((path) => path !== './package.json')
  .map((path) => path.replace('.', 'weir'))

function run(cwd: string, command: string, ...args: readonly string[]): string {
  const env = { ...environment, npm_config_prefix: join(folder, 'global') }
  const { status, stdout, stderr } = spawnSync(command, args, { cwd, encoding: 'utf8', env })
  expect(status, `${command} ${args.join(' ')}\n${stdout}\n${stderr}`).toBe(0)
  return `${stdout}\n${stderr}`
}

beforeAll(() => {
  copyRepository(clone)
  mkdirSync(join(folder, 'global/lib'), { recursive: true })
  run(clone, 'git', 'init', '--quiet')
  run(clone, 'git', 'add', '--all')
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.com']
  run(clone, 'git', ...author, 'commit', '--quiet', '--message', 'test')
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

test('a build without dependencies says what to run first', () => {
  const { status, stderr } = spawnSync('npm', ['run', 'build'], {
    cwd: clone,
    encoding: 'utf8',
    env: environment,
  })
  expect(status).toBe(1)
  expect(stderr).toContain('run `npm ci` first')
})

// The first one finds a clone without dependencies.
describe.each([
  ['a folder', (project: string) => run(project, 'npm', 'install', clone)],
  [
    'a copied folder',
    (project: string) => {
      // As a setting, because the next `npm install` would make it a link.
      writeFileSync(join(project, '.npmrc'), 'install-links=true\n')
      return run(project, 'npm', 'install', clone)
    },
  ],
  [
    'a linked folder',
    (project: string) => run(clone, 'npm', 'link') + run(project, 'npm', 'link', 'weir'),
  ],
  [
    'a tarball',
    (project: string) => {
      run(clone, 'npm', 'pack', '--pack-destination', folder)
      return run(project, 'npm', 'install', join(folder, `weir-${version}.tgz`))
    },
  ],
  ['a git URL', (project: string) => run(project, 'npm', 'install', `git+file://${clone}`)],
])('Weir from %s', { timeout: 900_000 }, (name, install) => {
  const project = join(folder, name.replaceAll(' ', '-'))
  const isLinked = name === 'a folder' || name === 'a linked folder'

  beforeAll(() => {
    mkdirSync(project)
    writeFileSync(join(project, 'package.json'), '{ "private": true }')
    run(project, 'npm', 'install', 'rate-limiter-flexible@11')
    expect(install(project)).not.toContain('EBADENGINE')
  }, 900_000)

  test('has the command, the modules and the licences', () => {
    expect(run(project, 'npx', 'weir', '--version')).toContain(version)
    for (const specifier of specifiers) {
      run(project, 'node', '--input-type=module', '--eval', `import '${specifier}'`)
      run(project, 'node', '--input-type=commonjs', '--eval', `require('${specifier}')`)
    }
    const licences = 'node_modules/weir/dist/bin/THIRD-PARTY-LICENSES.txt'
    expect(existsSync(join(project, licences))).toBe(true)
  })

  test('has types for every compiler and kind of module', () => {
    const types = ['@types/node@26', '@types/express@5']
    const aliases = Object.entries(COMPILERS).map(([alias, spec]) => `${alias}@npm:${spec}`)
    run(project, 'npm', 'install', 'fastify@5', 'express@5', ...types, ...aliases)
    // npm removes a link that is not in package.json.
    if (name === 'a linked folder') run(project, 'npm', 'link', 'weir')
    const flags = ['--noEmit', '--strict', '--target', 'es2022', '--esModuleInterop']
    for (const compiler of Object.keys(COMPILERS)) {
      for (const [file, ...kind] of KINDS_OF_MODULE) {
        writeFileSync(join(project, file), typedProgram(isLinked))
        const tsc = `node_modules/${compiler}/bin/tsc`
        run(project, 'node', tsc, ...flags, '--types', 'node', ...kind, file)
      }
    }
  })
})
