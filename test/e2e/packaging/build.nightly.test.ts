import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { PlantedTree } from '../../guards/planted-tree.ts'
import { SMALLEST_SOURCES } from '../../support/installation/smallest-sources.ts'

// A build replaces the command that services and linked projects are using.

/** Loads its last module when it is asked to, as a slow machine would. */
const MAIN = `#!/usr/bin/env node
process.stdin.once('data', async () => {
  const { text } = await import('../text.ts')
  console.log(text)
  process.exit()
})
console.log('loading')`

let tree: PlantedTree
beforeEach(() => {
  tree = new PlantedTree({ ...SMALLEST_SOURCES, 'src/cli/main.ts': MAIN })
  write('src/text.ts', "export const text = 'first'")
  expect(bundle().status).toBe(0)
})
afterEach(() => tree.remove())

function write(path: string, text: string): void {
  writeFileSync(join(tree.root, path), `${text}\n`)
}

function bundle() {
  return spawnSync(process.execPath, ['scripts/bundle.mjs'], { cwd: tree.root, encoding: 'utf8' })
}

async function startProgram(): Promise<{ readonly finish: () => Promise<string> }> {
  const child = spawn(process.execPath, ['dist/bin/main.js'], { cwd: tree.root })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      output += text
    })
  }
  await once(child.stdout, 'data')
  const finish = async () => {
    child.stdin.end('go')
    await once(child, 'close')
    return output
  }
  return { finish }
}

async function runProgram(): Promise<string> {
  return (await startProgram()).finish()
}

/** Starts a build, and returns whether a path was missing until its end. */
async function buildAndWatch(path: string): Promise<{ code: unknown; wasMissing: boolean }> {
  const child: ChildProcess = spawn(process.execPath, ['scripts/bundle.mjs'], { cwd: tree.root })
  let wasMissing = false
  const watch = setInterval(() => {
    wasMissing ||= !existsSync(join(tree.root, path))
  })
  const [code] = await once(child, 'close')
  clearInterval(watch)
  return { code, wasMissing }
}

test('a program that is being loaded during a build finds all its files', async () => {
  const program = await startProgram()
  write('src/text.ts', "export const text = 'second'")
  expect(bundle().status).toBe(0)
  expect(await program.finish()).toBe('loading\nfirst\n')
  expect(await runProgram()).toBe('loading\nsecond\n')
})

test('a build that fails leaves the command as it was', async () => {
  write('src/text.ts', "export { text } from './missing.ts'")
  expect(bundle()).toMatchObject({ status: 1, stderr: expect.stringContaining('missing.ts') })
  expect(await runProgram()).toBe('loading\nfirst\n')
})

test('two builds at once leave a command that works, and it is never missing', async () => {
  const program = await startProgram()
  write('src/text.ts', "export const text = 'second'")
  const builds = ['dist/bin/main.js', 'dist/bin/THIRD-PARTY-LICENSES.txt'].map(buildAndWatch)
  const success = { code: 0, wasMissing: false }
  expect(await Promise.all(builds)).toEqual([success, success])
  expect(await program.finish()).toBe('loading\nfirst\n')
  expect(await runProgram()).toBe('loading\nsecond\n')
})

test('packages have no file of a former build, and the next build removes it', () => {
  const texts = () => readdirSync(join(tree.root, 'dist/bin')).filter((name) => /^text-/.test(name))
  const [first] = texts()
  write('src/text.ts', "export const text = 'second'")
  bundle()
  expect(texts()).toHaveLength(2)
  const words = ['pack', '--dry-run', '--json', '--ignore-scripts']
  const [{ files }] = JSON.parse(execFileSync('npm', words, { cwd: tree.root, encoding: 'utf8' }))
  const packed = files.map(({ path }: { readonly path: string }) => path)
  expect(packed).toContain('dist/bin/main.js')
  expect(packed).not.toContain(`dist/bin/${first}`)
  expect(packed).not.toContain('dist/bin/.npmignore')
  write('src/text.ts', "export const text = 'third'")
  bundle()
  expect(texts()).not.toContain(first)
})

test('npm start builds only if the sources or the command have changed', () => {
  const start = () =>
    execFileSync(process.execPath, ['scripts/start.mjs'], {
      cwd: tree.root,
      encoding: 'utf8',
      input: 'go',
    })
  expect(start()).toMatch(/^weir: building .*\nloading\nfirst\n$/)
  write('rules.yaml', 'version: 1')
  expect(start()).toBe('loading\nfirst\n')
  write('src/text.ts', "export const text = 'other'")
  expect(start()).toMatch(/^weir: building .*\nloading\nother\n$/)
  rmSync(join(tree.root, 'dist/bin/main.js'))
  expect(start()).toMatch(/^weir: building .*\nloading\nother\n$/)
})

test('npx weir builds the command, but does not wait for the compiler', () => {
  write('src/text.ts', "export const text: number = 'unchecked'")
  const words = ['--offline', '--cache', join(tree.root, 'npm-cache'), 'weir']
  const output = execFileSync('npx', words, { cwd: tree.root, encoding: 'utf8', input: 'go' })
  expect(output).toBe('loading\nunchecked\n')
})

test('a build keeps the former files if an equal one has overtaken it', async () => {
  const { replaceFiles } = await import(join(tree.root, 'scripts/replace-files.mjs'))
  const folder = join(tree.root, 'overtaken')
  replaceFiles(folder, new Map([['first.js', '1']]))
  const files = new Map([['second.js', '2']])
  // The other build runs when this one has found what to write.
  files.get = () => {
    replaceFiles(folder, new Map(files))
    return '2'
  }
  replaceFiles(folder, files)
  expect(existsSync(join(folder, 'first.js'))).toBe(true)
})
