import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { GoProgram } from '../../../bench/harness/go-program.ts'

const cache = mkdtempSync(join(tmpdir(), 'weir-go-test-'))
afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(cache, { recursive: true, force: true })
})

test('without Go, a program is not installed, and the reason says so', () => {
  vi.stubEnv('PATH', cache)
  const program = new GoProgram('example.org/module/command', 'v1.0.0', { cache })
  expect(program.install()).toMatch(/^Go could not install example\.org\/module\/command: .*ENOENT/)
  expect(readdirSync(join(cache, 'command-v1.0.0'))).toEqual([])
})
