import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import type { EnvironmentName } from '../../chaos/environment.ts'
import { environmentMissing } from '../../chaos/environment.ts'
import type { Outcome } from '../../chaos/inject.ts'

// The most important faults, once each. `npm run chaos` injects all of them many times.

const FAULTS: Readonly<Record<string, EnvironmentName>> = {
  'kill-owner': 'loopback',
  'leave-owner': 'loopback',
  'pause-owner-1s': 'loopback',
  'cut-owner': 'proxied',
}
const repository = resolve(import.meta.dirname, '../../..')

let outcomes: readonly Outcome[] = []

beforeAll(async () => {
  outcomes = await chaos(Object.keys(FAULTS))
})

/** The exit code is 1 if something is violated. The tests below say what. */
function chaos(faults: readonly string[]): Promise<readonly Outcome[]> {
  const only = faults.flatMap((fault) => ['--only', fault])
  const words = ['dist/test/chaos/main.js', '--times', '1', '--json', ...only]
  return new Promise((settle, reject) => {
    execFile(process.execPath, words, { cwd: repository }, (error, stdout, stderr) => {
      console.log(stderr)
      if (stdout === '') reject(error)
      else settle((JSON.parse(stdout) as { outcomes: Outcome[] }).outcomes)
    })
  })
}

describe.each(Object.entries(FAULTS))('real nodes: %s', (name, environment) => {
  const missing = environmentMissing(environment)

  test('keeps the bound, answers every check, and no live node is considered dead', ({ skip }) => {
    skip(missing !== undefined, missing)
    const outcome = outcomes.find(({ fault }) => fault === name)
    expect(outcome).toMatchObject({ isWithin: true, lost: 0, odd: {}, falseDeaths: [] })
    expect(outcome?.violations).toEqual([])
    expect(outcome?.checks).toBeGreaterThan(0)
  })
})
