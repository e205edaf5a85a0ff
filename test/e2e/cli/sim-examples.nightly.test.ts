import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { example, examplesOf } from '../../support/manual/page-examples.ts'

const folder = mkdtempSync(join(tmpdir(), 'weir-simulations-'))
afterAll(() => rmSync(folder, { recursive: true }))

function weir(line: string): string {
  const words = [WEIR_COMMAND, ...line.trim().split(' ')]
  return execFileSync(process.execPath, words, { cwd: folder, encoding: 'utf8', stdio: 'pipe' })
}

test('the rule of the README has no warning, and both of its simulations write charts', () => {
  writeFileSync(join(folder, 'api.yaml'), example('README.md', 'yaml'))
  weir('rules check --strict api.yaml')
  for (const line of example('README.md', 'sh', 'weir sim').trim().split('\n'))
    weir(line.replace(/^npx weir /, ''))
  for (const report of ['split', 'gossip'])
    expect(existsSync(join(folder, 'report', report, 'index.html'))).toBe(true)
}, 300_000)

test('the examples of docs/tasks/simulations.md work, and print what the page shows', () => {
  const page = 'docs/tasks/simulations.md'
  writeFileSync(join(folder, 'api.yaml'), examplesOf(page, 'yaml').join(''))
  const request = '203.0.113.7 - - [10/Mar/2026:13:00:00 +0000] "GET / HTTP/1.1" 200 1\n'
  writeFileSync(join(folder, 'access.log'), request.repeat(50))
  const [partition = '', logged, convergence, deployment, overshoot] = examplesOf(page, 'sh').map(
    (line) => {
      return weir(line.replace(/^weir /, ''))
    },
  )
  const inOneLine = (text: string) => text.replace(/\s+/g, ' ').trim()
  const printed = [partition, convergence, overshoot]
  for (const [index, output] of examplesOf(page, 'text').entries()) {
    for (const shown of output.split('…'))
      expect(inOneLine(printed[index] ?? '')).toContain(inOneLine(shown))
  }
  expect(logged).toContain('50 requests of 1 key')
  expect(convergence).toContain('--gossip-interval-ms')
  expect(inOneLine(deployment ?? '')).toContain('may use 100m, and 6 are replaced at a time')
  expect(existsSync(join(folder, 'report/index.html'))).toBe(true)
}, 900_000)
