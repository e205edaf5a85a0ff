import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { beforeEach, describe, expect, it } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

const { folder, write } = temporaryFolder()

let terminal: RecordedTerminal
beforeEach(() => {
  terminal = new RecordedTerminal()
})

const COMPARED = '**Compared with the status 429 in the log**'

const RULES = `version: 1
rules:
  - { name: login, match: { method: POST, path: /login }, key: "{ip}", limits: [{ rate: 2/m }] }
  - { name: agents, key: "{header.user-agent}", on_missing_key: skip, limits: [{ rate: 3/h }], mode: shadow }
  - { name: jobs, limits: [{ rate: 1/s, algorithm: sliding-window }] }
`

/** A line in the combined format. */
const line = (second: number, request: string, ip = '10.0.0.1', agent = 'curl') =>
  `${ip} - - [21/Nov/2026:12:00:${`${second}`.padStart(2, '0')} +0100] "${request} HTTP/1.1" 200 12 "-" "${agent}"`

describe('weir rules replay', () => {
  it.each([
    ['escaped', ['J\\xFCrgen', 'J\\xF6rgen', 'J\\xC3\\xBCrgen']],
    ['raw', ['J\xfcrgen', 'J\xf6rgen', 'J\xc3\xbcrgen']],
  ])('gives %s bytes that are not UTF-8 a key of their own', async (_, agents) => {
    const rules = `{ version: 1, rules: [{ name: a, key: "{header.user-agent}", limits: [{ rate: 1/h }] }] }`
    const lines = [...agents, agents[0]].map((agent, at) => line(at, 'GET /', '192.0.2.1', agent))
    const log = write('access.log', Buffer.from(lines.join('\n'), 'latin1'))
    await run(['rules', 'replay', write('rules.yaml', rules), log], terminal)
    expect(terminal.printed[0]).toContain('4 requests, 1 would have been denied')
  })

  it('keeps such bytes different in the quoted cells of a table', async () => {
    const rules = `{ version: 1, rules: [{ name: a, key: "{header.user-agent}", limits: [{ rate: 1/h }] }] }`
    const rows = ['ü', 'ö', 'ü'].map((letter) => `2026-12-21 12:00:05,GET,/,"J${letter}rgen"`)
    const log = Buffer.from(['time,method,path,user_agent', ...rows].join('\n'), 'latin1')
    await run(['rules', 'replay', write('rules.yaml', rules), write('access.log', log)], terminal)
    expect(terminal.printed[0]).toContain('3 requests, 1 would have been denied')
  })

  it.each([' ', '  ', '\t'])('reads quoted values in the W3C format: %j', async (space) => {
    const rules = `{ version: 1, rules: [{ name: a, key: "{cookie.b}", limits: [{ rate: 1/h }] }] }`
    const rows = [
      ['"a=1; b=2"', 'curl'],
      ['b=2', '"Mozilla/5.0 (a ""b"")"'],
      ['a=1;+b=2', '"unclosed'],
      ['"a=1; b=3+4"', '27"'],
      ['"a=1; b=3 4"', '-'],
    ].map((values) => ['2026-12-21', '12:00:05', ...values, 'GET', '/'].join(space))
    const heading = '#Fields: date time cs(Cookie) cs(User-Agent) cs-method cs-uri-stem'
    const log = write('access.log', [heading, ...rows].join('\r\n'))
    await run(['rules', 'replay', write('rules.yaml', rules), log], terminal)
    expect(terminal.printed[0]).toContain('5 requests, 2 would have been denied')
  })

  it('prints the rules and keys that would have denied requests', async () => {
    const lines = [
      line(0, 'POST /login'),
      line(1, 'POST /login?a=b'),
      line(2, 'POST /login'),
      line(3, 'POST /login', '10.0.0.2'),
      line(40, 'POST /login'),
      'nonsense',
      line(41, 'GET /', '10.0.0.3', '-'),
    ]
    const paths = [write('rules.yaml', RULES), write('access.log', lines.join('\n'))]
    expect(await run(['rules', 'replay', ...paths], terminal)).toBe('ok')
    expect(terminal.printed).toEqual([
      '6 requests, 1 would have been denied, 1 matches no rule',
      '1 line was not understood and left out:',
      `  ${paths[1]}:6 "nonsense"`,
      '',
      '**RULE     REQUESTS   DENIED   MODE**',
      'login    5          1        enforce',
      'agents   5          1        shadow',
      '',
      '**Most denied keys**',
      '  login    "10.0.0.1"   1',
      '  agents   "curl"       1',
    ])
  })

  it('rejects a file that is not an access log, and names the expected format', async () => {
    const paths = [write('rules.yaml', RULES), write('notes.txt', '\nsome notes\nmore of them\n')]
    expect(await run(['rules', 'replay', ...paths], terminal)).toBe('configuration')
    expect(terminal.printed).toEqual([])
    expect(terminal.errors).toEqual([
      `weir: ${paths[1]}:2 "some notes" is not a line of an access log, and neither is any other: use a log in the combined format of nginx and Apache, in JSON, or of HAProxy or an AWS load balancer`,
    ])
  })

  it('accepts an empty log', async () => {
    const paths = [write('rules.yaml', RULES), write('access.log', '')]
    expect(await run(['rules', 'replay', ...paths], terminal)).toBe('ok')
    expect(terminal.printed[0]).toContain('0 requests')
  })

  it('says that the log does not exist', async () => {
    const rules = write('rules.yaml', RULES)
    expect(await run(['rules', 'replay', rules, join(folder, 'none')], terminal)).toBe(
      'configuration',
    )
    expect(terminal.errors[0]).toContain('the log is not readable')
  })
})

it('weir rules replay compares with the requests that another limiter has denied', async () => {
  const denied = (text: string, status: number) => text.replace('" 200 ', `" ${status} `)
  const lines = [
    line(0, 'POST /login'),
    denied(line(1, 'POST /login'), 429),
    line(2, 'POST /login'),
    denied(line(3, 'POST /login'), 429),
    denied(line(4, 'GET /', '10.0.0.3', '-'), 429),
    denied(line(5, 'GET /', '10.0.0.3', '-'), 503),
  ]
  const paths = [write('rules.yaml', RULES), write('access.log', lines.join('\n'))]
  expect(await run(['rules', 'replay', ...paths], terminal)).toBe('ok')
  expect(terminal.printed.slice(terminal.printed.indexOf(COMPARED))).toEqual([
    COMPARED,
    '  both allow            2',
    '  both deny             1',
    '  only the rules deny   1',
    '  only the log denies   2',
    '',
    '**Keys with most differences: only the rules deny, only the log denies**',
    '  login       "10.0.0.1"   1   1',
    '  (no rule)   ""           0   1',
  ])
  const other = new RecordedTerminal()
  await run(['rules', 'replay', ...paths, '--denied-status', '503'], other)
  expect(other.printed).toContain('  only the log denies   1')
})

it('weir rules replay says that rules without a key apply to no request', async () => {
  const rules = 'version: 1\nrules: [{ name: per-user, limits: [{ rate: 2/m }] }]\n'
  const paths = [write('rules.yaml', rules), write('access.log', line(0, 'GET /'))]
  expect(await run(['rules', 'replay', ...paths], terminal)).toBe('ok')
  expect(terminal.printed).toEqual([
    '1 request, 0 would have been denied, 1 matches no rule',
    'No rule has a key, so none applies to a request of a log: add for example key: "{ip}"',
  ])
})

it('weir rules replay does not decide requests without a client if the rules need it', async () => {
  const envoy = (second: number, client: string) =>
    `[2026-03-10T12:55:0${second}.250Z] "GET /a?item=book HTTP/1.1" 200 - 0 512 3 2 "${client}" "curl/8.5.0" "6f1c" "shop.example" "198.51.100.20:443"`
  const clients = ['-', '203.0.113.7', '-', '-']
  const log = write('access.log', clients.map((client, second) => envoy(second, client)).join('\n'))
  const replay = async (key: string, path = log) => {
    const rules = `version: 1\nrules: [{ name: r, key: "${key}", limits: [{ rate: 2/m }] }]\n`
    const printed = new RecordedTerminal()
    expect(await run(['rules', 'replay', write('rules.yaml', rules), path], printed)).toBe('ok')
    return printed.printed
  }
  const excluded =
    'Left out: 3 requests have no client address, which the rules need. Let the server log it, Envoy for example with %DOWNSTREAM_REMOTE_ADDRESS%'
  const byAddress = await replay('{ip}')
  expect(byAddress.slice(0, 2)).toEqual([
    '1 request, 0 would have been denied, 0 match no rule',
    excluded,
  ])
  const none = write('none.log', [0, 1, 2].map((second) => envoy(second, '-')).join('\n'))
  expect(await replay('{ip}', none)).toEqual([excluded])
  const byQuery = await replay('{query.item}')
  expect(byQuery[0]).toBe('4 requests, 2 would have been denied, 0 match no rule')
})

it('weir rules replay escapes the control characters of a log', async () => {
  const red = '\u009b31mred'
  const lines = [0, 1, 2, 3].map((second) => line(second, 'GET /', '10.0.0.3', red))
  const log = write('access.log', [red, ...lines].join('\n').replaceAll('" 200 ', '" 429 '))
  expect(await run(['rules', 'replay', write('rules.yaml', RULES), log], terminal)).toBe('ok')
  const text = terminal.printed.join('\n')
  expect(text).not.toContain('\u009b')
  expect(text.match(/\\u009b31mred/g)).toHaveLength(3)
})

it('weir rules replay says if the log has only the address of a proxy', async () => {
  const requests = (addresses: string[]) =>
    addresses.map((address, second) => line(second, 'POST /login', address)).join('\n')
  const report = async (addresses: string[]) => {
    terminal.printed.length = 0
    const log = write('access.log', requests(addresses))
    await run(['rules', 'replay', write('rules.yaml', RULES), log], terminal)
    return terminal.printed.join('\n')
  }
  const notice = 'All requests come from 10.0.0.3, probably a proxy'
  expect(await report(['10.0.0.3', '10.0.0.3'])).toContain(notice)
  expect(await report(['10.0.0.3', '10.0.0.4'])).not.toContain('a proxy')
  expect(await report(['192.0.2.1', '192.0.2.1'])).not.toContain('a proxy')
})

describe('the log of weir rules replay', () => {
  const rules =
    'version: 1\nrules: [{ name: per-ip, match: { path: /** }, key: "{ip}", limits: [{ rate: 2/m, burst: 2 }] }]\n'
  const line = (second: number) => {
    const time = new Date(Date.UTC(2026, 2, 10, 12, 0, second)).toISOString()
    return `192.0.2.10 - - [${time}] "GET /${second} HTTP/1.1" 200 512 "-" "curl/8.5.0"\n`
  }
  const inOrder = Array.from({ length: 9 }, (_, index) => line(index * 13))
  const text = inOrder.join('')
  const DENIED = '9 requests, 4 would have been denied, 0 match no rule'

  async function replay(content: string | Uint8Array): Promise<string | undefined> {
    const paths = [write('rules.yaml', rules), write('access.log', content)]
    await run(['rules', 'replay', ...paths], terminal)
    return [...terminal.errors, ...terminal.printed][0]
  }

  it.each<[string, string | Uint8Array]>([
    ['in UTF-8', text],
    ['with a byte-order mark', `\uFEFF${text}`],
    ['in UTF-16', Buffer.from(`\uFEFF${text}`, 'utf16le')],
    ['in UTF-16 with the high byte first', Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
    ['compressed with gzip', gzipSync(text)],
    [
      'compressed in two parts',
      Buffer.concat([gzipSync(inOrder.slice(0, 4).join('')), gzipSync(inOrder.slice(4).join(''))]),
    ],
    ['with the line breaks of Windows', text.replaceAll('\n', '\r\n')],
    ['after zeros', `${'\0'.repeat(100_000)}${text}`],
    ['newest first', inOrder.toReversed().join('')],
    ['in any order', inOrder.toSorted((a, b) => a.length - b.length || (a < b ? 1 : -1)).join('')],
  ])('can be %s', async (_, content) => {
    expect(await replay(content)).toBe(DENIED)
  })

  it.each([
    ['little-endian', Buffer.from(text, 'utf16le')],
    ['big-endian', Buffer.from(text, 'utf16le').swap16()],
  ])('is not guessed to be %s UTF-16', async (_, content) => {
    expect(await replay(content)).toMatch(/access.log:1 has a zero byte.*: save the file as UTF-8$/)
  })

  it('reports lines in UTF-16 that were appended to it', async () => {
    await replay(Buffer.concat([Buffer.from(text), Buffer.from(line(0), 'utf16le')]))
    expect([...terminal.errors, ...terminal.printed].join()).toContain(':10 has a zero byte')
  })

  const rows = inOrder.map((_, index) => {
    const time = new Date(Date.UTC(2026, 11, 21, 9, 0, index * 13)).toISOString().slice(11, 19)
    return `2026-12-21 ${time},192.0.2.10,GET,/a,200\n`
  })
  const table = `time,client_ip,method,path,status\n${rows.join('')}`

  it.each([
    ['the line that names the separator', `sep=,\n${table}`],
    ['semicolons', `sep=;\n${table.replaceAll(',', ';')}`],
    ['a title', `Access log of week 52\n\n${table}`],
    ['a title that fills a row', `Requests by date,,,,\nExported 21.12.2026,,,,\n,,,,\n${table}`],
    ['a zero after its values', table.replaceAll(',GET,', ',GET\0,')],
    ['empty rows', `${table},,,,\n`],
    ['a repeated heading', table.replace(`${rows[4]}`, `${table.split('\n')[0]}\n$&`)],
    ['the day first', table.replaceAll('2026-12-21', '21.12.2026')],
    ['the name of the month', table.replaceAll('2026-12-21', '21 Dec 2026')],
    ['short dates and hours', table.replaceAll('2026-12-21 0', '1.2.26 ')],
    ['a column for the date', `date,${table.replaceAll('2026-12-21 ', '21.12.2026,')}`],
  ])('can be a table with %s', async (_, content) => {
    expect(await replay(content)).toBe(DENIED)
    expect(terminal.printed.join()).not.toContain('left out')
  })

  it('can be a table whose status has decimals', async () => {
    await replay(table.replaceAll(',200', ',429.0'))
    expect(terminal.printed).toContain('  both deny             4')
  })

  it.each([
    ['could begin with the day or the month', table.replaceAll('2026-12-21', '01/02/2026')],
    ['have no seconds', table.replaceAll(/:\d\d,/g, ',')],
  ])('is not read if the times of a table %s', async (_, content) => {
    expect(await replay(content)).toMatch(/:2 ".*a time with seconds such as 2026-12-21 12:00:05/)
  })

  it.each([
    ['zstd', '28b52ffd', 'zstdcat'],
    ['xz', 'fd377a585a00', 'xzcat'],
    ['bzip2', '425a6839', 'bzcat'],
  ])('is not read if it is compressed with %s', async (format, start, command) => {
    expect(await replay(Buffer.from(start, 'hex'))).toContain(
      `is compressed with ${format}: use "${command} `,
    )
  })

  it.each(['[', '{"records":[', '{"hits": {"hits": ['])(
    'is not read if it begins a list with %s',
    async (start) => {
      const list = `${start}{"clientIP":"203.0.113.7"},{"clientIP":"203.0.113.7"}`
      expect(await replay(list)).toContain(
        ':1 begins a list in JSON: format the file with "jq ." first, and use the result',
      )
    },
  )
})
