import { spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import { expect, test } from 'vitest'

// The simulator as a process: only there it has threads.

const main = resolve(import.meta.dirname, '../../../dist/sim/command/main.js')

function run(...words: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...words], {
    encoding: 'utf8',
  })
  return { status, stdout, stderr }
}

test('prints the same with one thread and with several', () => {
  const words = ['phase-locked-kill', '--seeds', '6', '--json']
  const alone = run(...words, '--threads', '1')
  expect(alone).toMatchObject({ status: 0, stderr: '' })
  expect(JSON.parse(alone.stdout)).toMatchObject({ nodes: 3, bound: 100 })
  expect(run(...words, '--threads', '3')).toEqual(alone)
})
