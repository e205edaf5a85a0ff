import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { BENCHMARKS } from '../../../bench/benchmarks/all.ts'
import { Documents } from '../../../bench/results/documents.ts'

const section = (mark: string, text: string) =>
  `<!-- ${mark}:begin -->\n\n${text}\n\n<!-- ${mark}:end -->\n`

function twoDocuments(machine: string) {
  const folder = mkdtempSync(join(tmpdir(), 'weir-documents-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [page, details] = [join(folder, 'page.md'), join(folder, 'details.md')]
  writeFileSync(page, section('machine', machine) + section('cost', 'old'))
  writeFileSync(details, section('cost-method', 'old'))
  return {
    documents: new Documents([page, details], 'Node 26.'),
    read: () => [page, details].map((path) => readFileSync(path, 'utf8')),
  }
}

test('each section goes into the document that has its markers, and the machine is named once', () => {
  const { documents, read } = twoDocuments('')
  documents.write({ cost: ['1 µs'], 'cost-method': ['medians'] }, 0.05)
  expect(read()).toEqual([
    section('machine', 'Node 26.') + section('cost', '1 µs'),
    section('cost-method', 'medians'),
  ])
})

test.each([
  ['the machine was busy', 'cost-method', 0.08, 'other programs used 8 %'],
  ['the load of the machine is unknown', 'cost-method', undefined, 'it is not known'],
  ['one section has no place', 'other', 0, '<!-- other:begin -->'],
])('nothing is written if %s', (_, mark, share, message) => {
  const { documents, read } = twoDocuments('')
  const before = read()
  expect(() => documents.write({ cost: ['1 µs'], [mark]: ['more'] }, share)).toThrow(message)
  expect(read()).toEqual(before)
})

test('figures of two machines are not mixed', () => {
  expect(() => twoDocuments('Node 20.').documents.assertSameMachine()).toThrow('delete that line')
  for (const same of ['Node 26.', '']) twoDocuments(same).documents.assertSameMachine()
})

test('the table of each row has a place', () => {
  const marks = BENCHMARKS.flatMap(({ rows }) => rows.flatMap(({ mark }) => mark ?? []))
  expect(marks).toContain('sizing-checks')
  expect(marks.filter((mark) => !new Documents().has(mark))).toEqual([])
})
