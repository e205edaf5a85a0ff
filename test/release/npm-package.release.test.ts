import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { noRelease, releaseFile } from '../support/installation/built-release.ts'
import { expectSharedLimit } from '../support/installation/installed-command.ts'
import { serveNpmPackage } from '../support/installation/npm-registry.ts'
import { COMPILERS, KINDS_OF_MODULE, typedProgram } from '../support/installation/typed-program.ts'
import { repository } from '../support/repository-copy.ts'

// Installs the npm package into new projects, as the registry will have it: under another name, which
// an alias replaces by `weir`.

const PACKAGE = /^weir-\d[^-]*\.tgz$/
const NAME = '@example/limiter'
const MODULES = [
  'weir',
  'weir/client',
  'weir/express',
  'weir/fastify',
  'weir/fetch',
  'weir/express-rate-limit',
  'weir/nestjs-throttler',
]
const folder = mkdtempSync(join(tmpdir(), 'weir-npm-'))
const environment = Object.fromEntries(
  // Those of the npm that runs this test are not for the ones here.
  Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_ENV|VITEST|TEST|WEIR)/.test(name)),
)

/** Returns what the command prints, and rejects with it if the command fails. */
async function run(cwd: string, command: string, ...words: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)(command, words, { cwd, env: environment })).stdout
  } catch (error) {
    const { message, stdout } = error as { message: string; stdout: string }
    throw new Error(`${message}\n${stdout}`, { cause: error })
  }
}

function newProject(name: string): string {
  const project = join(folder, name)
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "private": true }')
  return project
}

describe('the npm package', () => {
  let project: string

  beforeEach(({ skip }) => skip(noRelease !== undefined, noRelease))
  beforeAll(async () => {
    if (noRelease !== undefined) return
    const file = releaseFile(PACKAGE)
    const script = join(repository, 'scripts/name-package.mjs')
    const source = 'https://git.example/weir'
    const named = (await run(folder, process.execPath, script, file, NAME, source, folder)).trim()
    const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'))
    const [port = 0] = await freePorts(1)
    const close = await serveNpmPackage(join(folder, named), { name: NAME, version }, port)
    project = newProject('project')
    writeFileSync(join(project, '.npmrc'), `@example:registry=http://127.0.0.1:${port}/\n`)
    await run(project, 'npm', 'install', `weir@npm:${NAME}`).finally(close)
  })

  test('keeps its name in programs', async () => {
    const imports = MODULES.map((name) => `import '${name}'`).join('\n')
    const library = `
      const node = await createNode({ rules: [{ name: 'a', limits: [{ rate: '1/d' }] }] })
      const ask = async () => (await node.check({ rule: 'a', key: 'b' })).allowed
      console.log(await ask(), await ask())
      await node.close()`
    writeFileSync(
      join(project, 'run.mjs'),
      `${imports}\nimport { createNode } from 'weir'\n${library}`,
    )
    const requires = MODULES.map((name) => `require('${name}')`).join('\n')
    writeFileSync(
      join(project, 'run.cjs'),
      `${requires}\nconst { createNode } = require('weir');(async () => {${library}})()`,
    )
    expect(await run(project, process.execPath, 'run.mjs')).toBe('true false\n')
    expect(await run(project, process.execPath, '--no-warnings', 'run.cjs')).toBe('true false\n')
  })

  test('has types for strict programs', async () => {
    const types = ['fastify@5', 'express@5', '@types/node@26', '@types/express@5']
    await run(project, 'npm', 'install', ...types, COMPILERS.newest)
    for (const [file, ...kind] of KINDS_OF_MODULE) {
      writeFileSync(join(project, file), typedProgram())
      const flags = ['--noEmit', '--strict', '--target', 'es2022', '--esModuleInterop']
      const words = ['node_modules/typescript/bin/tsc', ...flags, '--types', 'node', ...kind, file]
      await run(project, process.execPath, ...words)
    }
  })

  test('can be installed from the file, too', async () => {
    const other = newProject('from-file')
    await run(other, 'npm', 'install', `weir@file:${releaseFile(PACKAGE)}`)
    expect(await run(other, 'npx', '--no', 'weir', '--', '--version')).toMatch(/^\d+\.\d+\.\d+/)
  })

  test('has a command whose nodes share one limit, also after one is killed', async ({ task }) => {
    const program = join(project, 'node_modules/.bin/weir')
    const times = await expectSharedLimit({ program, folder: join(folder, 'run') })
    const file = releaseFile(PACKAGE)
    task.meta.figures = { artefact: basename(file), ...times }
    expect(statSync(file).size).toBeLessThan(3_600_000)
  })
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))
