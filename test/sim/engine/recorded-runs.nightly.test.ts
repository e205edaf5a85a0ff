import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { findScenario } from '../../../sim/scenarios/all.ts'
import { expectRecordedSeeds, runRecord } from './record-runs.ts'

const RECORD = new URL('recorded-runs/scenarios.txt', import.meta.url)

const TIMEOUT_MS = 600_000

test('recorded runs of scenarios repeat exactly', { timeout: TIMEOUT_MS }, async () => {
  // The record names its scenarios, so that a new one does not change which are compared.
  const names = Array.from(readFileSync(RECORD, 'utf8').matchAll(/^\S+/gm), ([name]) => name)
  expect(names).toHaveLength(18)
  const lines = names.map((name) => {
    const { setting, experiment } = findScenario(name)
    return runRecord(name, experiment(1, setting))
  })
  await expect(lines.join('')).toMatchFileSnapshot('recorded-runs/scenarios.txt')
})

test('recorded runs of seeds 2 to 15 repeat exactly', { timeout: TIMEOUT_MS }, () =>
  expectRecordedSeeds(2, 15),
)
