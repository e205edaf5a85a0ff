import { gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { type FileItem, readLimitFile } from '../../../../src/control/managed/files/limit-file.ts'
import { COLUMNS, renderRow } from '../../../../src/control/managed/files/limit-row.ts'
import type { LimitEntry } from '../../../../src/control/managed/limit-entry.ts'
import { anyCodePoint } from '../../../support/any-code-point.ts'
import { processorMs } from '../../../support/processor-time.ts'

/** Reads a file that arrives in pieces of this length. */
async function readGroups(content: string | Buffer, pieceLength: number) {
  const bytes = Buffer.from(content as string)
  async function* pieces() {
    for (let at = 0; at < bytes.length; at += pieceLength)
      yield bytes.subarray(at, at + pieceLength)
  }
  const groups: (readonly FileItem[])[] = []
  for await (const group of readLimitFile(pieces())) groups.push(group)
  return groups
}

async function read(content: string | Buffer, pieceLength = 7): Promise<FileItem[]> {
  return (await readGroups(content, pieceLength)).flat()
}

const ACME = { rule: 'r', key: 'Zoë', limits: [{ rate: '5000/m', burst: 500 }] }

test('a file is read in groups, so that the node answers checks between them', async () => {
  const groups = await readGroups('{"rule":"api"}\n'.repeat(1_050), 65_536)
  expect(Math.max(...groups.map(({ length }) => length))).toBe(100)
  expect(groups.flat()).toHaveLength(1_050)
})

describe('CSV from a spreadsheet', () => {
  const text = 'Rule,Key,Rate,Burst\r\nr,Zoë,5000/m,500\r\n'
  const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le')

  test.each<[string, string | Buffer]>([
    ['with commas', text],
    ['with semicolons', text.replaceAll(',', ';')],
    ['with tabs, in UTF-16', Buffer.from(`\ufeff${text.replaceAll(',', '\t')}`, 'utf16le')],
    ['in big-endian UTF-16', Buffer.from(utf16).swap16()],
    ['with a byte-order mark', `\ufeff${text}`],
    ['with spaces around quotes', text.replace('Zoë', ' "Zoë" ')],
    ['with the line that names the separator', `sep=;\r\n${text.replaceAll(',', ';')}`],
    ['with line ends of old Macs', text.replaceAll('\r\n', '\r')],
    ['without a line end', text.trimEnd()],
    ['with quotes', text.replace(/[^,\r\n]+/g, (cell) => `"${cell}"`)],
    ['with empty rows at the start', `,,,\r\n${text}`],
    ['with a column that was once used', text.replaceAll('\r\n', ',\r\n')],
    ['with spaces and empty rows', text.replace('r,', ' r , ').replace('\r\n', '\r\n,,,\r\n\r\n')],
  ])('%s gives the same limits', async (_, content) => {
    for (const pieceLength of [1, 7, 1_000])
      expect((await read(content, pieceLength)).map(({ value }) => value)).toEqual([ACME])
  })

  test.each(['500.0', '500,00', '5000.000'])('can have the burst %s', async (burst) => {
    const [item] = await read(`rule;key;rate;burst\nr;a;5000/m;${burst}`)
    expect(item?.value).toMatchObject({ limits: [{ burst: burst.length > 6 ? 5000 : 500 }] })
  })

  test.each([
    ['5000 / m', '5000/m'],
    ['5000/H', '5000/h'],
    ['5000/MONTH', '5000/month'],
    ['5000/M', '5000/M'],
    ['5000 / 2 M', '5000 / 2 M'],
  ])('has the rate %s as %s, because M can be a month', async (written, rate) => {
    const [item] = await read(`rule,key,rate\nr,a,${written}`)
    expect(item?.value).toMatchObject({ limits: [{ rate }] })
  })

  test('has rates that are not valid as they are written, for the error', async () => {
    const [item] = await read('rule,key,rate\nr,a,5000 per 2 Hours')
    expect(item?.value).toMatchObject({ limits: [{ rate: '5000 per 2 Hours' }] })
  })

  test('can have lists of limits, tiers, rules and other columns of an export', async () => {
    const rows = [
      COLUMNS.join(),
      'r,a,,"[{""rate"":""1/s""},{""rate"":""9/m""}]",,2030-01-01T00:00:00Z,why,ana,2029',
      'r,,,UNLIMITED',
      ',,gold,10/s',
      'new,,,"{""key"":""{ip}"",""limits"":[{""rate"":""1/s""}]}"',
    ]
    const expires = '2030-01-01T00:00:00Z'
    const limits = [{ rate: '1/s' }]
    expect((await read(rows.join('\n'))).map(({ value }) => value)).toEqual([
      {
        rule: 'r',
        key: 'a',
        expires,
        reason: 'why',
        author: 'ana',
        changed: '2029',
        limits: [{ rate: '1/s' }, { rate: '9/m' }],
      },
      { rule: 'r', limits: 'unlimited' },
      { tier: 'gold', limits: [{ rate: '10/s' }] },
      { name: 'new', key: '{ip}', limits },
    ])
  })

  test('has the same limits after an export, whatever the keys are', async () => {
    const key = fc.string({ unit: anyCodePoint, minLength: 1 })
    const formula = key.map((text) => `=${text}`)
    await fc.assert(
      fc.property(
        fc.array(fc.oneof(key, formula, fc.constantFrom("'=1+1", '1.5E+12', ' ', '\n'))),
        async (keys) => {
          const entries = keys.map((text): LimitEntry => ({ ...ACME, key: text }))
          const details = { reason: '', author: '', changed: '' }
          const rows = entries.map((entry) => renderRow(entry, details))
          const items = await read([COLUMNS.join(), ...rows, ''].join('\r\n'), 64)
          expect(items.map(({ value }) => value)).toEqual(entries)
        },
      ),
    )
  })

  test('never has a cell that a spreadsheet calculates', () => {
    const details = { reason: '@SUM(1)', author: '-1', changed: '' }
    const row = renderRow({ ...ACME, key: '=cmd|x' }, details)
    expect(row).toBe(`r,"'=cmd|x",,5000/m,500,,'@SUM(1),'-1,,,,`)
  })

  test.each(['\t', '\r', '\n', '\0'])('has a text cell for %j before a formula', (character) => {
    const details = { reason: `${character}=1+1`, author: '', changed: '' }
    expect(renderRow(ACME, details)).toContain(`'${character}=1+1`)
  })
})

test.each([
  [
    'r,a,5000/m,1,000',
    'the cell "000" has no column: put quotes around cells that contain the separator',
  ],
  ['r,a,5000/m,"1,000"', 'the burst "1,000" has separators: write only digits, such as 1000'],
  [
    'r,a,5000/m,2.5',
    'the burst "2.5" is not a whole number of tokens: write only digits, such as 500',
  ],
  [
    'r,a,5000/m,-5',
    'the burst "-5" is not a whole number of tokens: write only digits, such as 500',
  ],
  ['Total,,,1500', 'the row has a burst but no rate: enter one, or remove the row'],
  ['r,a,5000/m,1.000', 'the burst "1.000" has separators: write only digits, such as 1000'],
  [
    'r,1.23457E+15,5000/m,',
    'a spreadsheet has shortened the key "1.23457E+15": format the column as text, and enter the complete number again',
  ],
])('a row of a spreadsheet is not misunderstood: %s', async (row, error) => {
  expect(await read(`rule,key,rate,burst\n${row}`)).toEqual([{ line: 2, error }])
})

test.each([',', ';', '\t'])(
  'a spreadsheet can have an empty cell before one with quotes: %j',
  async (delimiter) => {
    const rows = [
      ['rule', 'rate', 'key', 'reason'],
      ['r', '5/m', '', '"new ""plan"""'],
    ]
    const [item] = await read(rows.map((cells) => cells.join(delimiter)).join('\n'))
    expect(item?.value).toMatchObject({ rule: 'r', reason: 'new "plan"' })
    expect(item?.value).not.toHaveProperty('key')
  },
)

test.each([',', ';', '\t'])('a cell can have a quote in its text: %j', async (delimiter) => {
  const rows = ['rule,key,rate', 'r,Monitor 27" Ltd,1/s', 'r,"Monitor 28"" Ltd",1/s', 'r,29",1/s']
  const items = await read(rows.join('\n').replaceAll(',', delimiter))
  expect(items).toMatchObject([
    { line: 2, value: { key: 'Monitor 27" Ltd' } },
    { line: 3, value: { key: 'Monitor 28" Ltd' } },
    { line: 4, value: { key: '29"' } },
  ])
})

test.each([
  ['r,"Big" Ltd,1/s', 'a cell continues after its closing quote: put quotes around', 3],
  ['r,"a,1/s\nr,"b",1/s', 'a quote is not closed, so the lines up to the next quote', 4],
  [`r,${'x'.repeat(70_000)},1/s`, 'the line is longer than 65536 characters', 3],
])('the rows after a wrong one are read: %#', async (row, error, line) => {
  expect(await read(`rule,key,rate\n${row}\nr,c,1/s`, 4_096)).toMatchObject([
    { line: 2, error: expect.stringContaining(error) },
    { line, value: { key: 'c' } },
  ])
})

test.each([
  ['CSV', 'rule,key,rate\n', (key: string) => `r,"${key}",1/s\n`],
  ['JSON', '\n', (key: string) => `${JSON.stringify({ key })}\n`],
])('a line of %s in another encoding is an error', async (_, heading, lineOf) => {
  const content = Buffer.concat([
    Buffer.from(heading + lineOf('zoë\ufffd')),
    Buffer.from(lineOf('rené'), 'latin1'),
    Buffer.from(lineOf('noe'), 'utf16le').swap16(),
    Buffer.from(lineOf('zoé')),
  ])
  expect(await read(content)).toMatchObject([
    { line: 2, value: { key: 'zoë\ufffd' } },
    { line: 3, error: expect.stringMatching(/ren\?.* not UTF-8: save the file as UTF-8/) },
    { line: 4, error: expect.stringMatching(/zero byte.*: save the file as UTF-8/) },
    { line: 5, value: { key: 'zoé' } },
  ])
})

test('half of a character in UTF-16 is an error', async () => {
  const items = await read(Buffer.from('\ufeffrule,key,rate\nr,a\ud83d,1/s', 'utf16le'))
  expect(items).toEqual([{ line: 2, error: expect.stringContaining('"r,a?,1/s" has bytes') }])
})

test.each([
  ['rule,key,rate,', 'r,a,1/s,x', 'the cell "x" has no column: name it in the first line'],
  ['rule,key,rate,limits', 'r,a,1/s,2/s', 'two columns have limits: empty one of the cells'],
])('a cell without a clear column is an error: %s', async (heading, row, error) => {
  expect((await read(`${heading}\n${row}`))[0]?.error).toMatch(error)
})

test('a number that a spreadsheet may have rounded causes a warning', async () => {
  const rows = ['rule,key,rate', 'r,175928847299117000,1/s', 'r,175928847299117063,1/s']
  const items = await read(rows.join('\n'))
  expect(items.map(({ warning }) => warning?.slice(0, 40))).toEqual([
    'key "175928847299117000" may be rounded,',
    undefined,
  ])
})

describe('a line', () => {
  test.each([
    ['{"rule":"r"}\n{"rule":', 'not JSON'],
    ['rule,key,rate\nr,"a,1/s\n', 'a quote is not closed'],
    [`{"a":"${'x'.repeat(70_000)}"}`, 'the line is longer than 65536 characters'],
  ])('that cannot be read is reported: %#', async (text, error) => {
    expect((await read(text, 4_096)).at(-1)?.error).toMatch(error)
  })

  test.each(['\n', '\n""'])('with an open quote takes no longer than others: %j', async (line) => {
    const ms = await processorMs(async () => {
      const items = await read(`rule,key,rate\nr,"a,1/s${''.padEnd(60_000, line)}`, 65_536)
      expect(items).toEqual([{ line: 2, error: 'a quote is not closed: add it' }])
    })
    expect(ms).toBeLessThan(2_000)
  })

  test.each(['\n', '\r\n', '\r'])('has its number below a cell with %j', async (end) => {
    const items = await read('rule,key,rate\nr,"a\nb",1/s\nr,c,2/s\n'.replaceAll('\n', end))
    expect(items.map(({ line }) => line)).toEqual([2, 4])
  })
})

test.each([
  ['rule,kye,rate\n', 'the column "kye" is unknown (did you mean "key"?)'],
  ['rule,key\n', 'the column "limits" is missing'],
  ['[\n{"rule":"r"}]', 'the file is a JSON list'],
  ['PK\x03\x04\x14\0\x06\0', 'the file is a workbook of a spreadsheet: save it as CSV'],
  [
    Buffer.from('rule,key,rate\n', 'utf16le'),
    /^line 1: .* has a zero byte.*save the file as UTF-8/,
  ],
  [Buffer.from('{"rule":"r"}\n', 'utf16le'), /^line 1: .* has a zero byte/],
  [Buffer.from('rule,key,rate\n', 'utf16le').swap16(), /^line 1: .* has a zero byte/],
  [gzipSync('rule,key,rate\n'), 'the file is compressed with gzip: unpack it first'],
])('a file without a valid beginning is refused: %j', async (text, message) => {
  await expect(read(text)).rejects.toThrow(message)
})
