import { execFileSync } from 'node:child_process'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { PROPERTY_SEED, propertyRuns } from '../support/property-runs.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { MUTATIONS_MAX, mutated } from './fuzz/mutation.ts'
import { corpus, keep, search, TARGETS } from './fuzz/search.ts'
import type { Target } from './fuzz/target.ts'

const CORPUS = new URL('./corpus', import.meta.url).pathname

// `npm run fuzz -- --minutes 10` searches further. What it finds is kept in `corpus/`, and tried
// here for ever.

test('what failed once does not fail again', async () => {
  for (const [file, { target: name, input }] of corpus(CORPUS)) {
    const target = TARGETS.find((candidate) => candidate.name === name)
    expect(await target?.judge(input), file).toEqual([])
  }
})

describe('inputs that are almost right', () => {
  test.each(TARGETS)('do not fail: $name', async (target) => {
    expect(await search(target, PROPERTY_SEED, propertyRuns(1_500))).toBeUndefined()
  })
})

test('the deepest input can be written with half of the stack of a process', () => {
  const nest = { at: 0, how: 'nest', value: null } as const
  const deepest = mutated([], new Array(MUTATIONS_MAX).fill(nest))
  // Tests run in threads, whose stacks are larger.
  const program = `import { readFileSync } from 'node:fs'
    import { Packr } from 'msgpackr'
    console.log(new Packr().pack(JSON.parse(readFileSync(0, 'utf8'))).length)`
  const args = ['--stack-size=492', '--input-type=module', '-e', program]
  const bytes = execFileSync(process.execPath, args, { input: JSON.stringify(deepest) })
  expect(Number(bytes)).toBeGreaterThan(500)
})

test('an input that fails is found, made small, kept, and read again', async () => {
  const { folder } = folderOfTest()
  const planted: Target<readonly number[]> = {
    name: 'planted',
    inputs: fc.array(fc.nat(1_000), { maxLength: 50 }),
    judge: async (numbers) => (numbers.some((number) => number > 700) ? ['above 700'] : []),
  }
  const found = await search(planted, 1, 500)
  expect(found).toEqual({ target: 'planted', input: [701], found: 'above 700' })
  if (found !== undefined) keep(found, folder)
  expect(corpus(folder).map(([, kept]) => kept)).toEqual([found])
})
