import { readFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import { sentKey } from '../../../src/cli/typed-key.ts'
import { parseCells } from '../../../src/control/managed/files/csv-record.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { planCheck, planRules } from '../../support/in-process/plans.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

const nodes = nodesToClose()
const folder = temporaryFolder()
const SINCE = '2026-01-31'
const FOR_ALL = ['--descriptor', 'plan=pro', '--descriptor', `since=${SINCE}`]
const HEADING = 'key,tier,rate,start,end,used,note\n'
const PERIOD = '2027-01-31T00:00:00.000Z,2027-02-28T00:00:00.000Z'
const LONG_KEY = 'k'.repeat(300)
const rowOf = (key: string, used = 7) => `${key},pro,1000/month,${PERIOD},${used},\n`

/** Runs the command on 1 March. Some keys have used 7 in February. */
async function invoices(list: string | Uint8Array, ...more: readonly string[]) {
  let nowMs = Date.parse('2027-02-20')
  const rules = planRules('UTC', { limits_from_request: true })
  const node = await nodes.create({ rules, clock: { nowMs: () => nowMs } })
  for (const key of ['müller', 'auth0|42', '=1+1', sentKey(LONG_KEY)])
    await node.check(planCheck(key, 'pro', SINCE, 7))
  nowMs = Date.parse('2027-03-01')
  const file = folder.write('customers.csv', list)
  const terminal = new RecordedTerminal()
  const url = await node.listen('127.0.0.1:0')
  const exit = await run(['invoices', file, '--rule', 'api', '--url', url, ...more], terminal)
  return { exit, csv: terminal.file, errors: terminal.errors.join('\n') }
}

test.each([
  ['commas', `key,plan,since\nmüller,pro,${SINCE}`],
  [
    'semicolons, as Excel saves it',
    `\ufeffsep=;\r\nPlan;Key;Since;\r\npro; müller ;${SINCE};\r\n;;;\r\n`,
  ],
  ['tabs in UTF-16', Buffer.from(`\ufeffkey\tplan\tsince\r\nmüller\tpro\t${SINCE}\r\n`, 'utf16le')],
  ['the line ends of old Macs', `key,plan,since\rmüller,pro,${SINCE}\r`],
  ['a quote in a cell', `key,name,plan,since\nmüller,Monitor 27" Ltd,pro,${SINCE}\n`],
  ['two lines in its heading', `"Postal\naddress";key;plan;since\nA, B;müller;pro;${SINCE}\n`],
  [
    'other columns',
    `key,Postal address,plan,since\n"müller","1, ""A""\n${'B'.repeat(5_000)}",pro,${SINCE}\n`,
  ],
])('reads a list with %s', async (_, list) => {
  expect(await invoices(list)).toMatchObject({ exit: 'ok', csv: HEADING + rowOf('müller') })
})

test('reads bare keys, invoices each once, and writes no formula', async () => {
  expect(await invoices(`auth0|42\n=1+1\n\n${LONG_KEY}\n=1+1\nidle\n`, ...FOR_ALL)).toEqual({
    exit: 'ok',
    csv: HEADING + rowOf('"auth0|42"') + rowOf("'=1+1") + rowOf(LONG_KEY) + rowOf('idle', 0),
    errors: 'line 5: warning: "=1+1" is also in line 2: this row is left out',
  })
})

test('notices two addresses of one visitor', async () => {
  expect((await invoices('2001:db8::8\n2001:db8::9\n', ...FOR_ALL)).errors).toBe(
    'line 2: warning: "2001:db8::/64" is also in line 1: do not invoice the same use twice',
  )
})

test('writes more customers than fit into one request to a file', async () => {
  const keys = Array.from({ length: 1_500 }, (_, at) => `c${at}`)
  const rows = keys.map((key, at) => `${key},${at < 300 ? 'x'.repeat(1_500) : ''}`)
  const out = folder.write('invoices.csv', 'of last month')
  await invoices(
    ['id,Remark', ...rows, 'müller'].join('\n'),
    ...FOR_ALL,
    '--key-column',
    'id',
    '--out',
    out,
  )
  const idle = keys.map((key) => rowOf(key, 0)).join('')
  expect(await readFile(out, 'utf8')).toBe(`\ufeff${HEADING}${idle}${rowOf('müller')}`)
})

test('says which figures are doubtful or missing', async () => {
  const { exit, csv, errors } = await invoices(
    `key,since,limits\nmüller,${SINCE},50/month\na\nb,,5/s`,
  )
  expect([exit, errors]).toEqual(['unwell', '2 rows have no exact figure: see the column "note"'])
  expect(csv.split('\n').slice(1, 4)).toEqual([
    `müller,,50/month,${PERIOD},7,`,
    expect.stringMatching(/^a,free,.*,0,the billing day is assumed/),
    expect.stringMatching(/^b,,,,,,the key has no limit/),
  ])
})

test.each([
  ['', 'the list has no customers'],
  ['customer,plan\na,pro', 'line 1: the column "key" is missing'],
  ['key,plan,Plan\na,b,c', 'line 1: two columns are named "plan"'],
  ['key,plan\n,pro', 'line 2: the key is empty'],
  ['Customers\nKey;plan\na;pro', 'line 2: it names the columns, so it must be the first'],
  ['key\na,b', 'line 2: the cell "b" has no column'],
  ['key\n"a\nb', 'line 2: a quote is not closed'],
  ['key\n1.23457E+15', 'line 2: a spreadsheet has shortened'],
  ['key,limits\na,[', 'line 2: the limits are not valid'],
  ['PK\x03\x04', 'workbook of a spreadsheet: save it as CSV'],
  [Buffer.from('key\na\nmüller', 'latin1'), 'line 3: "m?ller" has bytes that are not UTF-8: save'],
  [Buffer.from('acme\nglobex', 'utf16le'), 'line 1: "a?c?m?e?" has a zero byte'],
  [Buffer.from('acme\ng\0l\0o\0'), 'line 2: "g?l?o?" has a zero byte'],
  [`key,since\na,${SINCE}\n\nb,31.01.2026`, 'line 4: {descriptor.since}'],
])('writes nothing for %j', async (list, error) => {
  expect(await invoices(list)).toEqual({
    exit: expect.stringMatching(/configuration|rejected/),
    csv: '',
    errors: expect.stringContaining(error),
  })
})

test('does not trust a 0 of a tier that the list does not name', async () => {
  expect((await invoices(`key,since\nidle,${SINCE}`)).csv).toContain(',0,the tier is assumed')
})

test('does not trust a period in the first minute after its end', async () => {
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.parse('2027-02-28T00:00:05Z'))
  onTestFinished(() => now.mockRestore())
  expect((await invoices('müller', ...FOR_ALL)).csv).toContain(',7,the period has just ended')
})

test('notes a plan that is no tier, and names the similar one', async () => {
  const list = 'key,plan\nmüller,Pro\nidle,TEAMS\nauth0|42,enterprise\nother,Free'
  expect((await invoices(list, ...FOR_ALL)).csv.split('\n').slice(1, 5)).toEqual([
    rowOf('müller').trimEnd(),
    expect.stringMatching(/TEAMS is no tier .* team\?$/),
    expect.stringMatching(/,7,enterprise is no tier and is read as free: give/),
    `other,free,100/month,${PERIOD},0,`,
  ])
})

test('writes keys as text for a spreadsheet, and as they are for programs', async () => {
  const list = `00123\n12E3\nMARCH1\n"a""&B1"\n${LONG_KEY}`
  const keys = async (...more: string[]) => {
    const { csv } = await invoices(list, ...FOR_ALL, ...more)
    return csv
      .split('\n')
      .slice(1, -1)
      .map((line) => parseCells(line, ',')[0])
  }
  expect(await keys()).toEqual(['00123', '12E3', 'MARCH1', 'a"&B1', LONG_KEY])
  expect(await keys('--spreadsheet')).toEqual([
    '="00123"',
    '="12E3"',
    '="MARCH1"',
    '="a""&B1"',
    `'${LONG_KEY}`,
  ])
})

/** A node whose clock jumps to the date of each call. */
async function customers(options: { keysMax?: number; rules?: object } = {}) {
  let nowMs = Date.parse('2027-03-01')
  const node = await nodes.create({
    rules: planRules(),
    ...options,
    clock: { nowMs: () => nowMs },
  })
  const url = await node.listen('127.0.0.1:0')
  return {
    async evicted() {
      nowMs += 500
      const metrics = await (await fetch(`${url}/metrics`)).text()
      return Number(/^rate_limiter_keys_evicted_total\S* (\d+)/m.exec(metrics)?.[1])
    },
    async use(date: string, key: string, since: string, cost: number) {
      nowMs = Date.parse(date)
      await node.check(planCheck(key, 'pro', since, cost))
    },
    async rows(date: string, keys: readonly string[], since: string) {
      nowMs = Date.parse(date)
      const file = folder.write(
        'customers.csv',
        ['key,plan,since', ...keys.map((key) => `${key},pro,${since}`)].join('\n'),
      )
      const terminal = new RecordedTerminal()
      // After a jump of its clock, the node may answer 503 for a moment.
      await vi.waitFor(async () => {
        nowMs += 50
        await run(['invoices', file, '--rule', 'api', '--url', url], terminal)
        expect(terminal.file, terminal.errors.join()).not.toBe('')
      }, 10_000)
      return terminal.file.split('\n').slice(1, -1)
    },
  }
}

test.each([
  ['an idle customer with a later day', 0, '2027-04-25', '2027-04-26'],
  ['an idle customer with an earlier day', 0, '2027-04-05', '2027-05-06'],
  ['an active customer', 5, '2027-04-25', '2027-04-26'],
])('notes use that appears again after a new billing day: %s', async (_, cost, since, date) => {
  const { use, rows } = await customers()
  await use('2027-03-20', 'acme', '2027-01-10', 90)
  expect(await rows('2027-04-11', ['acme'], '2027-01-10')).toEqual([expect.stringMatching(/,90,$/)])
  if (cost > 0) await use('2027-04-12', 'acme', '2027-01-10', cost)
  expect(await rows(date, ['acme'], since)).toEqual([
    expect.stringContaining(',90,the billing day has changed'),
  ])
  await use('2027-06-26', 'acme', since, 3)
  expect(await rows('2027-07-26', ['acme'], since)).toEqual([expect.stringMatching(/,3,$/)])
})

test.each([
  ['billing days', planRules()],
  ['the calendar', JSON.parse(JSON.stringify(planRules('UTC', { billing_day: undefined })))],
])('counts and notes each key that a full table has evicted, with %s', async (_, rules) => {
  const { use, rows, evicted } = await customers({ keysMax: 100, rules })
  const since = '2027-01-10'
  const keys = Array.from({ length: 90 }, (_, at) => `c${at}`)
  const read = (date: string) => rows(date, [...keys, 'idle'], since)
  const noted = (all: string[]) => all.filter((row) => !/^(c.*,7|idle.*,0),$/.test(row))
  for (const key of keys) await use('2027-03-20', key, since, 7)
  expect(noted(await read('2027-04-11'))).toEqual([])

  for (let at = 0; at < 30; at++) await use('2027-04-12', `new${at}`, since, 2)
  const lost = noted(await read('2027-04-13'))
  expect(lost).toEqual(Array(20).fill(expect.stringContaining(',0,a table was full')))
  await expect.poll(evicted, { timeout: 10_000 }).toBe(20)

  const key = lost[0]?.split(',')[0] as string
  await use('2027-04-14', key, since, 3)
  expect(await rows('2027-04-15', [key], since)).toEqual([lost[0]])
  await use('2027-05-20', key, since, 4)
  expect(await rows('2027-06-11', [key], since)).toEqual([expect.stringMatching(/,4,$/)])
})

test.each([
  ['müller', 'trial', 'ok', /,7,trial is no tier/],
  ['müller', 'pro2', 'ok', /did you mean pro/],
  ['müller', '  PRO ', 'ok', /,pro,.*,7,\n/],
  ['idle', 'trial', 'unwell', /,0,the tier is assumed.*trial is no tier/],
])('for %s with the plan "%s", the exit is %s', async (key, plan, exit, note) => {
  const descriptors = ['--descriptor', `plan=${plan}`, '--descriptor', `since=${SINCE}`]
  expect(await invoices(key, ...descriptors)).toMatchObject({
    exit,
    csv: expect.stringMatching(note),
  })
})

test('shows a billing day that has moved within a slice only by periods that overlap', async () => {
  const { use, rows } = await customers()
  await use('2027-03-20', 'acme', '2027-01-11', 90)
  expect(await rows('2027-04-11T12:00Z', ['acme'], '2027-01-11')).toEqual([
    expect.stringMatching(/,2027-03-11T.*,2027-04-11T.*,90,$/),
  ])
  expect(await rows('2027-04-12T12:00Z', ['acme'], '2027-01-12')).toEqual([
    expect.stringMatching(/,2027-03-12T.*,2027-04-12T.*,90,$/),
  ])
})
