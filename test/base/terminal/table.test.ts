import { expect, test } from 'vitest'
import { alignColumns } from '../../../src/base/terminal/table.ts'

test('columns are aligned by the width of their characters on a terminal', () => {
  const rows = [
    ['name', '1'],
    ['東京', '2'],
    ['🚀ok', '3'],
    ['zoë'.normalize('NFD'), '4'],
    ['ｶﾅ', '5'],
  ]
  expect(alignColumns(rows)).toEqual([
    'name   1',
    '東京   2',
    '🚀ok   3',
    `${'zoë'.normalize('NFD')}    4`,
    'ｶﾅ     5',
  ])
})

test('a table fits the screen, and loses no text', () => {
  const rows = [
    ['RESULT', 'DETAIL'],
    ['FAIL', 'n3 has been missing for a while'],
    ['PASS', `a-word-that-is-too-long 東京東京東京東京東京`],
  ]
  expect(alignColumns(rows, 26)).toEqual([
    'RESULT   DETAIL',
    'FAIL     n3 has been',
    '         missing for a',
    '         while',
    'PASS     a-word-that-is-to',
    '         o-long',
    '         東京東京東京東京',
    '         東京',
  ])
  expect(alignColumns(rows)).toHaveLength(3)
})

test('a table breaks between words if it can, so that ids can be copied', () => {
  const rows = [['why it has changed', 'Wt59ipPZo1pJzlww']]
  expect(alignColumns(rows, 30)).toEqual(['why it has    Wt59ipPZo1pJzlww', 'changed'])
})
