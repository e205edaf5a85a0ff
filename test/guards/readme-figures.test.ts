import { expect, test } from 'vitest'
import { readRepositoryFile } from '../deploy/read-file.ts'

// The README repeats figures of two pages. `test/sim/bounds/advised-rules/` checks those of the guarantees, and a
// benchmark writes the others. `test/e2e/cli/sim-examples.nightly.test.ts` runs the README's own commands.

const README = readRepositoryFile('README.md')

function rowsOf(table: string): string[][] {
  return table.split('\n').map((line) => line.split(/ *\| */).slice(1, -1))
}

function numbersIn(cells: readonly (string | undefined)[], pattern: RegExp): number[] {
  const numbers = cells.map((cell) => Number(pattern.exec(cell ?? '')?.[1]?.replace(',', '')))
  expect(numbers).not.toEqual([])
  return numbers
}

function rangeOf(numbers: readonly number[], decimals = 0): string {
  const ends = [Math.min(...numbers), Math.max(...numbers)].map((end) => end.toFixed(decimals))
  return [...new Set(ends)].join(' to ')
}

test.each([
  ['no fault, or a deployment', /^(no fault|a deployment)$/],
  ['a killed pod, or a lost zone', /^(a killed pod|a lost zone)$/],
  ['a third is cut off for a minute', /^a split$/],
  ['a flood just when a fault or deployment begins', /timed flood$/],
])('the row "%s" sums up the guarantees of the recommended rule', (title, situations) => {
  const [recommended = ''] = readRepositoryFile('docs/reference/guarantees.md').split('**Logins:**')
  const cells = rowsOf(recommended)
    .filter(([situation = '']) => situations.test(situation))
    .flatMap((row) => row.slice(1, 4))
  const simulated = rangeOf(numbersIn(cells, /\(([\d,]+)\)/))
  const worst = Math.max(...numbersIn(cells, /^([\d,]+)/)).toLocaleString('en-US')
  expect(README).toContain(`| ${title} | ${simulated} | ${worst} |`)
})

test('the comparison with Redis has the ranges of the typical workload', () => {
  const rows = rowsOf(readRepositoryFile('docs/reference/benchmarks.md'))
  const column = (load: string, title: string) => {
    const at = rows.find((row) => row.includes(title))?.indexOf(title) ?? Number.NaN
    return rows
      .filter((row) => row[1] === load && row[2] === 'sidecar, recommended')
      .map((row) => row[at])
  }
  const ratios = (load: string, title: string) =>
    rangeOf(numbersIn(column(load, title), /\((.+)×\)/), 1)
  const memory = (load: string) =>
    numbersIn(column(load, 'private of resident memory, MB'), /^(\d+)/)
  expect(README).toContain(`takes ${ratios('1,000/s', 'p50, ms')} times as long`)
  expect(README).toContain(
    `needs ${ratios('1,000/s', 'processor time, µs')} times the processor time`,
  )
  expect(README).toContain(
    `At full load it needs ${ratios('64 in flight', 'processor time, µs')} times`,
  )
  expect(README).toContain(`has ${rangeOf(memory('1,000/s'))} MB of private memory`)
  expect(README).toContain(`up to ${Math.max(...memory('64 in flight'))} at full load`)
})

test('the checks that wait are those of a calm key with 40 pods', () => {
  const rows = rowsOf(readRepositoryFile('docs/reference/guarantees.md'))
  const waiting = rows.find(([situation]) => situation?.startsWith('checks that wait'))
  const [percent] = numbersIn([waiting?.[2]], /^(\d+) %/)
  expect(README).toContain(`With 40 sidecars, [${percent} %]`)
})

test('the time between machines is what the relay has added', () => {
  const [ms = 0] = numbersIn([readRepositoryFile('bench/COMPARISONS.md')], /relay adds ([\d.]+) ms/)
  expect(README).toContain(`and ${ms.toFixed(1)} ms between machines`)
})

test('the failed checks are those of the scale-in in real time', () => {
  const benchmarks = readRepositoryFile('docs/reference/benchmarks.md')
  const [percent] = numbersIn([benchmarks], /([\d.]+) % of 300 checks\/s fail/)
  expect(README).toContain(`no processor time left: [${percent} %]`)
})

test('the failover of Redis takes as long as it was measured', () => {
  const failovers = rowsOf(readRepositoryFile('bench/COMPARISONS.md'))
    .filter(([situation = '']) => /is killed$|falls silent$/.test(situation))
    .flatMap((row) => row.slice(2, 4))
  const seconds = numbersIn(failovers, / in ([\d.]+) s/)
  const range = `${Math.floor(Math.min(...seconds))} to ${Math.ceil(Math.max(...seconds))}`
  expect(README).toContain(`all checks fail for ${range} s`)
})
