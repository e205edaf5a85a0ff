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
    ['UTF-16', utf16, JSON_TYPE],
    ['UTF-16 with a byte-order mark', Buffer.from(`\ufeff${text}`, 'utf16le'), JSON_TYPE],
    ['UTF-16, big-endian', Buffer.from(utf16).swap16(), 'application/json; charset=utf-16'],
    ['Latin-1', Buffer.from(text, 'latin1'), 'application/json; charset=iso-8859-1'],
    ['undeclared Latin-1', Buffer.from(text, 'latin1'), JSON_TYPE],
  ])('is read in %s', async (_charset, bytes, type) => {
    expect(await keyOf(bytes, type)).toBe('zoë')
  })

  test.each([JSON_TYPE, 'application/json; charset=windows-1252'])(
    'can have a euro sign in Windows-1252: %s',
    async (type) => {
      const bytes = Buffer.from(text.replace('zoë', '5\x80'), 'latin1')
      expect(await keyOf(bytes, type)).toBe('5€')
    },
  )

  test('must have a known charset, and be valid', async () => {
    const type = 'application/json; charset=klingon'
    expect(await keyOf(Buffer.from(text, 'latin1'), type)).toMatch(/^415 .*klingon/)
    expect(await keyOf(Buffer.from(text), type)).toBe('zoë')
    expect(await keyOf(Buffer.from([0x80]), 'application/json; charset=shift_jis')).toMatch(/^400 /)
  })

  test.each(['gzip', 'br', 'Deflate'])('must not be compressed: %s', async (encoding) => {
    const problem = await keyOf(gzipSync(text), JSON_TYPE, encoding)
    expect(problem).toMatch(new RegExp(`^415 .*${encoding}`, 'i'))
    expect(await keyOf(Buffer.from(text), JSON_TYPE, 'identity')).toBe('zoë')
  })
})
