import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import nodeModule from 'node:module'
import { dirname, join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { brokenLinks } from '../../guards/manual-rules.ts'
import { componentsIn, licensedPackages } from '../../support/installation/components.ts'
import { example } from '../../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { repository } from '../../support/repository-copy.ts'
import { folderOfTest, temporaryFolder } from '../../support/temporary-folder.ts'

// What `npm pack` makes, installed into an empty project. The other ways to install Weir are in
// installations.release.test.ts.

const PACKAGE_IMPORT = /(?<=^(?:import|export) .*from ')(?!\.|node:)[^']+/gm
/** installations.release.test.ts compiles them with the oldest compiler. */
const TYPED_PACKAGES = [
  'express',
  'fastify',
  'ipaddr.js',
  'pino',
  'prom-client',
  'rate-limiter-flexible',
  'structured-headers',
]

interface Manifest {
  readonly version: string
  readonly exports: Readonly<Record<string, string | { types: string; default: string }>>
  readonly bin: { readonly weir: string }
}

const manifest: Manifest = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'))
const { folder: project, write } = temporaryFolder()
const installed = join(project, 'node_modules/weir')
const licences = 'dist/bin/THIRD-PARTY-LICENSES.txt'

beforeAll(() => {
  execFileSync('npm', ['pack', '--ignore-scripts', '--pack-destination', project], {
    cwd: repository,
    stdio: 'pipe',
  })
  mkdirSync(installed, { recursive: true })
  const tarball = join(project, `weir-${manifest.version}.tgz`)
  execFileSync('tar', ['-xzf', tarball, '-C', installed, '--strip-components=1'])
  link('@types/node')
  link('rate-limiter-flexible')
  write('package.json', '{ "type": "module" }')
})

function link(name: string, into = project): void {
  const place = join(into, 'node_modules', name)
  mkdirSync(dirname(place), { recursive: true })
  symlinkSync(join(repository, 'node_modules', name), place, 'dir')
}

function node(args: readonly string[], cwd = project) {
  return spawnSync(process.execPath, args, { cwd, encoding: 'utf8' })
}

/** Compiles programs of the project, as strictly as can be. */
function compiled(...programs: readonly string[]) {
  const tsc = join(repository, 'node_modules/typescript/bin/tsc')
  const flags = ['--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node']
  return node([tsc, ...flags, ...programs])
}

const modules = Object.entries(manifest.exports).flatMap(([path, target]) =>
  typeof target === 'string' ? [] : [{ specifier: path.replace('.', 'weir'), ...target }],
)

describe('the packed package', () => {
  test('holds what ships and nothing else', () => {
    const files = readdirSync(installed, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(installed.length + 1))
    const shipped =
      /^(dist\/bin\/.+\.c?js|dist\/types\/.+\.d\.ts|dist\/types\/package\.json|dist\/bin\/components\/(bom|.+\/package)\.json|dist\/bin\/fonts\/.+\.woff2?|package\.json|LICENSE|(README|CHANGELOG)\.md|docs\/(?!internals).+\.(md|json|svg|png))$/
    expect(files.filter((file) => !shipped.test(file))).toEqual([licences])
    expect(files).toContain('LICENSE')
    expect(files.filter((file) => file.includes('node_modules'))).toEqual([])
  })

  test('tells scanners each bundled library', () => {
    const text = readFileSync(join(installed, licences), 'utf8')
    const libraries = licensedPackages(text)
    expect(libraries).toContain('libp2p 2.10.0')
    const { manifests, listed } = componentsIn(join(installed, 'dist/bin/components'))
    expect({ manifests, listed }).toEqual({ manifests: libraries, listed: libraries })
  })

  test('holds all that its README, its changelog and the index of its manual link to', () => {
    const pages = ['README.md', 'CHANGELOG.md', 'docs/README.md']
    const isPacked = (path: string) => existsSync(join(installed, path))
    const texts = pages.map((path) => ({
      path,
      text: readFileSync(join(repository, path), 'utf8'),
    }))
    expect(brokenLinks(texts, isPacked)).toEqual([])
  })

  // A linked folder has these packages, so the compiler of an application reads their types.
  test('has types that refer only to packages that old compilers can read', () => {
    const folder = join(installed, 'dist/types')
    const packages = readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.d.ts'))
      .flatMap((file) => readFileSync(join(folder, file), 'utf8').match(PACKAGE_IMPORT) ?? [])
    expect([...new Set(packages)].sort()).toEqual(TYPED_PACKAGES)
  })

  test.each(modules)('has the code and the types of $specifier', (module) => {
    expect(existsSync(join(installed, module.default))).toBe(true)
    expect(existsSync(join(installed, module.types))).toBe(true)
  })

  test.each(modules)('lets a program import $specifier', ({ specifier }) => {
    const program = `const all = await import('${specifier}'); console.log(Object.keys(all).length)`
    const { status, stdout, stderr } = node(['--input-type=module', '--eval', program])
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    expect(Number(stdout)).toBeGreaterThan(0)
  })

  test.each(modules)('lets a CommonJS program require $specifier', ({ specifier }) => {
    const program = `console.log(Object.keys(require('${specifier}')).length)`
    const { status, stdout } = node(['--input-type=commonjs', '--eval', program])
    expect(status).toBe(0)
    expect(Number(stdout)).toBeGreaterThan(0)
  })

  test("runs the example for rate-limiter-flexible with the application's own copy", () => {
    const socket = `unix:${join(project, 'flexible.sock')}`
    const rules = [{ name: 'limits', limits: 'unlimited', limits_from_request: true }]
    const code = example('docs/applications/rate-limiter-flexible.md', 'ts').replace(
      'keyPrefix:',
      `deadlineMs: ${PATIENCE_MS}, keyPrefix:`,
    )
    write('login.mts', code)
    write('login.cts', code)
    expect(compiled('login.mts', 'login.cts').stdout).toBe('')
    const program = `import { createNode } from 'weir'
      const node = await createNode({ rules: ${JSON.stringify(rules)} })
      await node.listen('${socket}')
      process.env.WEIR_URL = '${socket}'
      for (const file of ['./login.mjs', './login.cjs']) {
        const { secondsToWait } = await import(file)
        for (let turn = 0; turn < 6; turn++) console.log(await secondsToWait(file))
      }
      await node.close()`
    const flags = ['--no-experimental-require-module', '--input-type=module']
    const { stdout, stderr } = node([...flags, '--eval', program])
    expect(stdout, stderr).toBe('0\n0\n0\n0\n0\n900\n'.repeat(2))
  })

  test('runs Fastify and the unused parts of prom-client only on demand', () => {
    // Each of these libraries loads a module of Node that a node does not need otherwise.
    const program = `import { createNode } from 'weir'
      const loaded = () => ['http2', 'v8'].filter((name) => process.moduleLoadList.includes('NativeModule ' + name))
      const rules = [{ name: 'r', limits: [{ rate: '1/s' }] }]
      const node = await createNode({ rules, cluster: { listen: '127.0.0.1:0' } })
      await node.check({ rule: 'r', key: 'a' })
      console.log(loaded().join())
      console.log((await node.app.inject('/metrics')).statusCode, loaded().join())
      await node.close()`
    const { stdout, stderr } = node(['--input-type=module', '--eval', program])
    expect(stdout, stderr).toBe('\n200 http2\n')
  })

  test('type-checks in a strict program', () => {
    const imports = modules.map(
      ({ specifier }, index) => `export * as m${index} from '${specifier}'`,
    )
    write('program.ts', imports.join('\n'))
    const { status, stdout } = compiled('--noEmit', 'program.ts')
    expect({ status, stdout }).toEqual({ status: 0, stdout: '' })
  })
})

describe('the packed command', () => {
  test.each([
    ['a package of the command', 'commander', 'Permission is hereby granted'],
    ['a package that ships no licence text', 'libp2p', 'Apache License'],
    ['the charts', 'vega', 'Redistribution and use in source and binary forms'],
    ['the fonts of reports', '@fontsource/inter', 'SIL OPEN FONT LICENSE'],
  ])('has the licence of %s', (_, name, words) => {
    const parts = readFileSync(join(installed, licences), 'utf8').split('-'.repeat(80))
    const part = parts.find((text) => text.includes(`\n${name} `))
    expect(part).toContain(words)
  })

  test('keeps its compiled code where Node can do that, that of nodes separately', () => {
    expect(node([join(installed, manifest.bin.weir), '--version']).status).toBe(0)
    const canKeep = 'enableCompileCache' in nodeModule
    const kept = () =>
      ['commands', 'node'].map((name) => existsSync(join(installed, 'dist/cache', name)))
    expect(kept()).toEqual([canKeep, false])
    expect(node([join(installed, manifest.bin.weir), 'serve', '--help']).status).toBe(0)
    expect(kept()).toEqual([canKeep, canKeep])
  })

  test('brings a command that needs no package, and renders PNG files with an optional one', () => {
    const alone = folderOfTest().folder
    const folder = join(alone, 'node_modules/weir')
    cpSync(installed, folder, { recursive: true })
    const report = () => {
      const words = ['sim', 'steady-half', '--report', 'report']
      const { status, stderr } = node([join(folder, manifest.bin.weir), ...words], alone)
      expect(status, stderr).toBe(0)
      const files = readdirSync(join(alone, 'report'))
      const count = (end: string) => files.filter((file) => file.endsWith(end)).length
      return { hint: stderr.includes('npm install @resvg/resvg-js'), count }
    }
    const without = report()
    expect(without.hint).toBe(true)
    expect(without.count('.svg')).toBeGreaterThan(0)
    expect(without.count('.png')).toBe(0)
    link('@resvg/resvg-js', alone)
    const complete = report()
    expect(complete.hint).toBe(false)
    expect(complete.count('.png')).toBe(complete.count('.svg'))
  })
})

describe('the examples of the pages on the client and the library', () => {
  const pages = ['client', 'library'].map((name) => {
    return readFileSync(join(repository, `docs/reference/${name}.md`), 'utf8')
  })
  const examples = [...pages.join('').matchAll(/^```ts\n(.*?)^```$/gms)].map(
    ([, code = '']) => code,
  )

  test('compiles every one', () => {
    expect(examples.length).toBeGreaterThanOrEqual(3)
    for (const name of ['fastify', 'express', '@types/express']) link(name)
    const files = examples.map((code, index) => {
      const file = `example-${index}.ts`
      // Without an import, an example would share its names with the others.
      write(file, `${code}\nexport {}\n`)
      return file
    })
    const { status, stdout } = compiled('--noEmit', ...files)
    expect({ status, stdout }).toEqual({ status: 0, stdout: '' })
  })

  test('runs the first one against a node', () => {
    const socket = `unix:${join(project, 'weir.sock')}`
    const rules = [{ name: 'per-user', limits: [{ rate: '100/d', burst: 3 }] }]
    write(
      'run.ts',
      `import { createNode } from 'weir'
       const node = await createNode({ rules: ${JSON.stringify(rules)} })
       await node.listen('${socket}')
       await import('./example.js')
       await node.close()`,
    )
    const first = (examples[0] ?? '').replace(
      'onFailure:',
      `url: '${socket}', deadlineMs: ${PATIENCE_MS}, onFailure:`,
    )
    write('example.ts', first)
    expect(compiled('run.ts').stdout).toBe('')
    const { status, stdout, stderr } = node(['run.js'])
    expect({ status, stdout, stderr }).toEqual({
      status: 0,
      stdout: "2 left\n2\n[ 'bob' ]\ninvalid_key\n",
      stderr: '',
    })
  })
})
