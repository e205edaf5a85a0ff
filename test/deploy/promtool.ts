import { spawnSync } from 'node:child_process'
import { expect } from 'vitest'

/** Fails with the output of `promtool` unless it succeeds. The package `prometheus` contains it. */
export function promtool(...words: readonly string[]): void {
  const { status, stdout, stderr } = spawnSync('promtool', words, { encoding: 'utf8' })
  expect(status, `${stdout}${stderr}`).toBe(0)
}
