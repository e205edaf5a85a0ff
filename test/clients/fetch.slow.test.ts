import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseSync } from 'rolldown/utils'
import { expect, test } from 'vitest'
import { runsAllCases } from '../support/main-cases.ts'
import { playScenarios } from './play-scenarios.ts'

const player = join(import.meta.dirname, 'javascript-player.mjs')

// It shares routing and answers with `weir/client`, which plays them in each run.
if (runsAllCases()) {
  playScenarios('weir/fetch on Node', {
    command: async () => [process.execPath, player, 'fetch'],
    lacks: ['own connections'],
  })
}

test('the bundle of weir/fetch imports only its own files, and uses no global of Node', () => {
  const files = new Set(['./fetch.js'])
  for (const file of files) {
    expect(file).toMatch(/^\.\//)
    const text = readFileSync(join(import.meta.dirname, '../../dist/bin', file), 'utf8')
    expect(text, file).not.toMatch(
      /["'`]node:|\b(?:import|require)\(|(?<!\.)\b(?:Buffer|process)\.\w/,
    )
    for (const statement of parseSync(file, text).program.body) {
      if ('source' in statement && statement.source !== null) files.add(statement.source.value)
    }
  }
  expect(files.size).toBeGreaterThan(1)
})
