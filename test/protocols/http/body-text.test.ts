import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { buildServers } from '../../support/http/http-servers.ts'

const JSON_TYPE = 'application/json'

/** Returns the problem, or the key that is counted. */
async function keyOf(payload: Buffer, type = JSON_TYPE, encoding?: string): Promise<string> {
  const { data, node } = buildServers()
  const keys: string[] = []
  const check = node.driver.check.bind(node.driver)
  node.driver.check = (request) => {
    keys.push(request.key)
    return check(request)
  }
  const headers = { 'content-type': type, ...(encoding && { 'content-encoding': encoding }) }
  const reply = await data.inject({ method: 'POST', url: '/v1/check', headers, payload })
  return reply.statusCode === 200 ? `${keys}` : `${reply.statusCode} ${reply.json().detail}`
}

const text = '{"rule":"per-user","key":"zoë"}'
const utf16 = Buffer.from(text, 'utf16le')

describe('the text of a body', () => {
  test.each([
    ['UTF-8', Buffer.from(text), JSON_TYPE],
    ['declared UTF-8', Buffer.from(text), 'application/json;charset="UTF-8"'],
    ['UTF-8 with a byte-order mark', Buffer.from(`\ufeff${text}`), JSON_TYPE],
    ['UTF-8 with a byte-order mark', Buffer.from(`\ufeff${text}`), `${JSON_TYPE};charset=latin1`],
    ['declared UTF-16', utf16, `${JSON_TYPE}; charset=utf-16le`],
    ['UTF-16 with a byte-order mark', Buffer.from(`\ufeff${text}`, 'utf16le'), JSON_TYPE],
    [
      'UTF-16, big-endian',
      Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
      'application/json; charset=utf-16',
    ],
    ['Latin-1', Buffer.from(text, 'latin1'), 'application/json; charset=iso-8859-1'],
  ])('is read in %s', async (_charset, bytes, type) => {
    expect(await keyOf(bytes, type)).toBe('zoë')
  })

  test('can have a euro sign in declared Windows-1252', async () => {
    const bytes = Buffer.from(text.replace('zoë', '5\x80'), 'latin1')
    expect(await keyOf(bytes, 'application/json; charset=windows-1252')).toBe('5€')
  })

  test('can have the replacement character, which clients send for half an emoji', async () => {
    expect(await keyOf(Buffer.from(text.replace('ë', '\ufffd')))).toBe('zo\ufffd')
  })

  test.each([
    ['Latin-1', Buffer.from(text, 'latin1'), 'column 29 has bytes that are not UTF-8'],
    ['UTF-16', Buffer.from('{"key":"a"}', 'utf16le'), 'column 2 has a zero byte, like UTF-16'],
    ['UTF-16, big-endian', Buffer.from(utf16).swap16(), 'column 1 has a zero byte, like UTF-16'],
  ])('is not guessed to be %s', async (_charset, bytes, fault) => {
    for (const type of [JSON_TYPE, `${JSON_TYPE}; charset=utf-8`])
      expect(await keyOf(bytes, type)).toMatch(new RegExp(`^400 .*${fault}.*: send it in UTF-8`))
  })

  test('must have a known charset, and be valid', async () => {
    const type = 'application/json; charset=klingon'
    expect(await keyOf(Buffer.from(text), type)).toMatch(/^415 .*klingon/)
    expect(await keyOf(Buffer.from([0x80]), 'application/json; charset=shift_jis')).toMatch(/^400 /)
  })

  test.each(['gzip', 'br', 'Deflate'])('must not be compressed: %s', async (encoding) => {
    const problem = await keyOf(gzipSync(text), JSON_TYPE, encoding)
    expect(problem).toMatch(new RegExp(`^415 .*${encoding}`, 'i'))
    expect(await keyOf(Buffer.from(text), JSON_TYPE, 'identity')).toBe('zoë')
  })
})
