import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import type { ServeAnnouncement } from '../../../src/cli/server/serve-context.ts'

const folder = mkdtempSync(join(tmpdir(), 'weir-release-test-'))
afterAll(() => rmSync(folder, { recursive: true }))

const REQUIRED = [
  'go',
  'dpkg-deb',
  'libdeflate-gzip',
  'x86_64-linux-gnu-strip',
  'aarch64-linux-gnu-strip',
]

function run(command: string, ...words: readonly string[]): void {
  const { status, stderr } = spawnSync(command, words, { encoding: 'utf8' })
  expect(status, stderr).toBe(0)
}

function build(name: string): string {
  const root = join(WEIR_COMMAND, '../../..')
  // The result must not depend on the day.
  run(process.execPath, join(root, 'scripts/release.mjs'), '--accept-old-node', join(folder, name))
  return readFileSync(join(folder, name, 'SHA256SUMS'), 'utf8')
}

test('a release is the same each time, and its program needs no Node', async ({ skip }) => {
  const missing = REQUIRED.find((program) => spawnSync(program, ['--help']).error !== undefined)
  skip(missing !== undefined, `${missing} is not installed`)
  skip(process.arch !== 'x64', 'the program is for another processor')
  expect(build('first')).toBe(build('second'))

  const files = readdirSync(join(folder, 'first'))
  const deb = files.find((name) => name.endsWith('_amd64.deb')) ?? ''
  run('dpkg-deb', '--extract', join(folder, 'first', deb), join(folder, 'installed'))
  const rules = join(folder, 'rules.yaml')
  writeFileSync(rules, 'version: 1\nrules: [{ name: a, limits: [{ rate: 1/d }] }]')
  const program = join(folder, 'installed/usr/bin/weir')
  const flags = ['--workers', '2', '--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0']
  const node = spawn(program, ['serve', '--json', '--rules', rules, ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: {},
  })
  const [line] = await once(createInterface({ input: node.stdout }), 'line')
  const { http } = JSON.parse(line) as ServeAnnouncement
  const ask = async (key: string) => (await fetch(`${http[0]}/v1/gate?rule=a&key=${key}`)).status
  const statuses = [await ask('ann'), await ask('ann'), await ask('bob')]
  const ended = once(node, 'exit')
  node.kill('SIGTERM')
  await ended
  expect(statuses).toEqual([204, 429, 204])
}, 1_800_000)
