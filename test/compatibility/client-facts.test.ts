import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { missingFacts } from './facts.ts'
import { samplesOf } from './samples.ts'

function missingAfter(name: string, before: string, after: string): string[] {
  const list = readFileSync(samplesOf('0.4.0').pathOf(`${name}.txt`), 'utf8')
  expect(list).toContain(before)
  return missingFacts(name, list.split('\n'), list.replace(before, after).split('\n'))
}

test.each([
  ['go', '  Code   string\n', ''],
  ['go', 'Cost *int', 'Cost int'],
  ['go', 'func Tokens(', 'package weir/other\nfunc Tokens('],
  ['go', 'go 1.22', 'go 1.23'],
  ['python', 'deadline_ms: float=500', 'deadline_ms: float=100'],
  ['python', 'rule: str, key: str', 'key: str, rule: str'],
  ['python', '*, cost', '*, tier: str, cost'],
  ['python', 'await for check, ', 'await for '],
  ['python', '  permit: bool\n', ''],
])('in %s, changing %j to %j breaks programs', (name, before, after) => {
  expect(missingAfter(name, before, after)).not.toEqual([])
})

test.each([
  ['go', '  Code   string\n', '  Code     string\n  Attempts int\n'],
  ['python', '*, cost', '*, tier: str | None=None, cost'],
  ['python', 'cost: int) ->', 'cost: int, *, again: bool=False) ->'],
  ['python', 'ca_file', 'ca_file, prefix'],
])('in %s, changing %j to %j is an addition', (name, before, after) => {
  expect(missingAfter(name, before, after)).toEqual([])
})

test.each([
  ['  -> 200.used!: integer', true],
  ['#Problem.detail!: string', true],
  ['  body.rule!: string', false],
])('whether it breaks programs if %j can also be null: %s', (line, breaks) => {
  expect(missingAfter('http', line, `${line}|null`).length > 0).toBe(breaks)
})
