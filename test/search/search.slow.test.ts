import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import type { Progress } from './job.ts'
import { readFailure } from './saved-failure.ts'
import { replay, search } from './search.ts'

const { check } = Checks.prototype

function countTwice(this: Checks, input: Parameters<typeof check>[0]) {
  void check.call(this, input)
  return check.call(this, input)
}

function failAssertion(): never {
  throw new Error('planted assertion')
}

async function failuresOf(run: (report: (progress: Progress) => void) => Promise<void>) {
  const all: Progress[] = []
  await run((progress) => all.push(progress))
  return all.flatMap((progress) => (progress.type === 'played' ? [progress.failure] : []))
}

test.each([
  ['a wrong answer', countTwice, 'expected allowed'],
  ['an exception', failAssertion, 'planted assertion'],
])('%s is found, shortened, saved, and replayed until it is corrected', async (_, defect, text) => {
  const planted = vi.spyOn(Checks.prototype, 'check').mockImplementation(defect)
  onTestFinished(() => planted.mockRestore())
  const { folder } = folderOfTest()
  const job = { oracles: ['sum'], firstSeed: 3, seeds: 1, seconds: 3_600, save: folder } as const
  const file = join(folder, 'sum-3.json')
  expect(await failuresOf((report) => search(job, report))).toEqual([
    expect.stringContaining(`replay: npm run search -- --replay ${file}`),
  ])
  expect(readdirSync(folder)).toEqual(['sum-3.json'])
  expect(readFailure(file).experiment).toMatchObject({ nodes: 1, steps: [expect.anything()] })

  const replayed = () => failuresOf((report) => replay(file, report))
  expect(await replayed()).toEqual([expect.stringContaining(text)])
  planted.mockRestore()
  expect(await replayed()).toEqual([undefined])
})
