import { readFile } from 'node:fs/promises'
import { STATUS_CODES } from 'node:http'
import { expect, test } from 'vitest'
import { buildServers } from '../../support/http/http-servers.ts'

const PAGE = new URL('../../../docs/reference/http.md', import.meta.url)
const ADMIN_EXAMPLES = new URL('admin-examples.md', import.meta.url)

/** Fields that every answer has and the examples omit. */
const COMMON_FIELDS = new Set(['date', 'connection', 'content-length'])
/** The examples omit it, too. */
const JSON_TYPE = 'application/json; charset=utf-8'

interface Message {
  readonly start: string
  readonly headers: Record<string, string>
  readonly body: string
}

function parseMessage(text: string): Message {
  const [head = '', body = ''] = text.split(/\n\n(.*)/s)
  const [start = '', ...fields] = head.trimEnd().split('\n')
  const headers = fields.map((field) => {
    const [, name = '', value = ''] = /^([\w-]+): (.*)$/.exec(field) ?? []
    return [name.toLowerCase(), value]
  })
  return { start, headers: Object.fromEntries(headers), body }
}

function blocks(page: string, language: string): string[] {
  return [...page.matchAll(/^```(\w+)\n(.*?)^```$/gms)].flatMap(([, name, text = '']) =>
    name === language ? [text] : [],
  )
}

test('the examples in the HTTP reference match the actual responses', async () => {
  const page = await readFile(PAGE, 'utf8')
  const rules = JSON.parse(blocks(page, 'json')[0] ?? '') as object
  const messages = blocks(page + (await readFile(ADMIN_EXAMPLES, 'utf8')), 'http').map(parseMessage)
  const doors = buildServers({ rules, discovery: { join: () => true } })
  expect(messages.length).toBeGreaterThanOrEqual(16)

  for (let i = 0; i < messages.length; i += 2) {
    const [request, documented] = messages.slice(i, i + 2)
    if (request === undefined || documented === undefined) throw new Error('an answer is missing')
    const [method = '', url = ''] = request.start.split(' ')
    const server = url.startsWith('/api/') ? doors.admin : doors.data
    const { headers, body: payload } = request
    if (url === '/api/v1/cluster/forget') doors.node.addDeadMember()
    const reply = await server.inject({ method: method as 'GET', url, headers, payload })

    const answered = Object.entries(reply.headers).filter(
      ([name, value]) => !COMMON_FIELDS.has(name) && value !== JSON_TYPE,
    )
    const status = `HTTP/1.1 ${reply.statusCode} ${STATUS_CODES[reply.statusCode]}`
    expect(status, request.start).toBe(documented.start)
    expect(Object.fromEntries(answered), request.start).toEqual(documented.headers)
    const json = (text: string): unknown => (text === '' ? '' : JSON.parse(text))
    expect(json(reply.body), request.start).toEqual(json(documented.body))
  }
})
