import { expect, test } from 'vitest'
import { KEY_BYTES_MAX } from '../../../../src/core/limiter/check.ts'
import { TIMEOUT_MS_MAX } from '../../../../src/protocols/http/routes/check/check-schema.ts'
import { BODY_BYTES_MAX } from '../../../../src/protocols/server/resource-limits.ts'
import { openRawStream } from '../../../support/http/check-streams.ts'
import { startServers } from '../../../support/http/test-servers.ts'

// A check at or past a limit gets the same on a stream as from `POST /v1/check`, and the other
// checks of its line are decided.

const RULES = {
  version: 1,
  rules: [
    { name: 'api', key: '{descriptor.user}', limits: [{ rate: '9/d' }], limits_from_request: true },
  ],
}

const lists = (depth: number) => '['.repeat(depth) + ']'.repeat(depth)
const objects = (depth: number) => `${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}`
const repeated = (count: number, item: string) => new Array(count).fill(item).join()
const bodyWith = (fields: string) => `{"rule":"api","key":"a",${fields}}`
const keyed = (key: string) => `{"rule":"api","key":"${key}"}`
const descriptors = (count: number) =>
  `"descriptors":{${Array.from({ length: count }, (_, at) => `"${at}":""`)}}`
const padded = (bytes: number) =>
  `${keyed('a')
    .slice(0, -1)
    .padEnd(bytes - 1)}}`

/** Its key has the signs that end a string, a body and a check. */
const NEIGHBOUR = { rule: 'api', key: 'Zoë\\"}],[\\' }

interface Result {
  readonly status?: number
  readonly code?: string
  readonly remaining?: number
}

async function post(url: string, body: string | Buffer, timeoutMs = '500'): Promise<Result> {
  const headers = { 'content-type': 'application/json', 'weir-timeout-ms': timeoutMs }
  const response = await fetch(`${url}/v1/check`, { method: 'POST', headers, body })
  return (await response.json()) as Result
}

/** Sends the parts of a check after its id, between two valid checks. */
async function streamed(url: string, ...parts: (string | Buffer)[]): Promise<Result | undefined> {
  const stream = await openRawStream(url)
  const neighbour = (id: number) => JSON.stringify([id, 500, { ...NEIGHBOUR, usage: true }])
  const line = [`[${neighbour(1)}, [2,`, ...parts, `] ,${neighbour(3)}]\n`]
  stream.socket.write(Buffer.concat(line.map((part) => Buffer.from(part))))
  const results = (await stream.read()) as [number, Result][]
  expect(results).toMatchObject([[1, { remaining: 8 }], { 0: 2 }, [3, { remaining: 7 }]])
  expect(await post(url, JSON.stringify(NEIGHBOUR))).toMatchObject({ remaining: 6 })
  return results[1]?.[1]
}

test.for<[string, number | undefined, string]>([
  ['the largest body', undefined, padded(BODY_BYTES_MAX)],
  ['one byte more', 413, padded(BODY_BYTES_MAX + 1)],
  ['too many bytes in few characters', 413, keyed('€'.repeat(BODY_BYTES_MAX / 2))],
  ['too many bytes in escapes', 413, keyed('\\u0061'.repeat(BODY_BYTES_MAX / 4))],
  ['numbers that are short only as sent', 400, bodyWith(`"x":[${repeated(2_000, '1e20')}]`)],
  ['deep lists', 400, lists(8_000)],
  ['deep lists above the size', 413, lists(100_000)],
  ['deep objects above the size', 413, objects(30_000)],
  ['a deep key', 400, `{"rule":"api","key":${lists(8_000)}}`],
  ['a deep descriptor', 400, bodyWith(`"descriptors":{"a":${lists(8_000)}}`)],
  ['deep lists as limits', 400, bodyWith(`"limits":${lists(8_000)}`)],
  ['deep objects as limits', 400, bodyWith(`"limits":[${objects(2_500)}]`)],
  ['a deep rate', 400, bodyWith(`"limits":[{"rate":${lists(8_000)}}]`)],
  ['a deep algorithm', 400, bodyWith(`"limits":[{"rate":"1/s","algorithm":${lists(8_000)}}]`)],
  ['a deep burst', 400, bodyWith(`"limits":[{"rate":"1/s","burst":${lists(8_000)}}]`)],
  ['deep limits in a step', 400, `{"all":[${bodyWith(`"limits":${lists(8_000)}`)}]}`],
  ['too many limits', 400, bodyWith(`"limits":[${repeated(500, '{"rate":"1/s"}')}]`)],
  ['a rate past its limit', 400, bodyWith(`"limits":[{"rate":"${'9'.repeat(400)}/s"}]`)],
  ['an infinite burst', 400, bodyWith('"limits":[{"rate":"1/s","burst":1e999}]')],
  ['many descriptors', undefined, bodyWith(descriptors(1_000))],
  ['too many descriptors', 413, bodyWith(descriptors(10_000))],
  ['no steps', 400, '{"all":[]}'],
  ['too many steps', 400, `{"all":[${repeated(500, keyed('a'))}]}`],
  ['the longest key', undefined, keyed('k'.repeat(KEY_BYTES_MAX))],
  ['a longer key', 400, keyed('k'.repeat(KEY_BYTES_MAX + 1))],
  ['an empty key', 400, keyed('')],
  ['a long rule', 400, `{"rule":"${'r'.repeat(16_000)}","key":"a"}`],
  ['a negative cost', 400, bodyWith('"cost":-1')],
  ['a cost past the safe numbers', 400, bodyWith('"cost":1e300')],
  ['an infinite cost', 400, bodyWith('"cost":1e999')],
  ['a wait past its limit', 400, bodyWith('"maxWaitMs":1e300')],
])('a check with %s gets the status %s', async ([, status, body]) => {
  const [one, other] = [await startServers({ rules: RULES }), await startServers({ rules: RULES })]
  const posted = await post(one.url, body)
  expect(posted.status).toBe(status)
  const result = await streamed(other.url, '500,', body)
  expect(result).toMatchObject(posted)
})

test.for(['0', '-1', '0.5', `${TIMEOUT_MS_MAX + 1}`, '1e999', 'null'])(
  'a check with the timeout %s gets 400',
  async (timeoutMs) => {
    const { url } = await startServers({ rules: RULES })
    const invalid = { status: 400, code: 'invalid_request' }
    expect(await post(url, keyed('a'), timeoutMs)).toMatchObject(invalid)
    expect(await streamed(url, `${timeoutMs},`, keyed('a'))).toMatchObject(invalid)
  },
)

test('a check without a timeout gets 400', async () => {
  const { url } = await startServers({ rules: RULES })
  expect(await streamed(url, keyed('a'))).toMatchObject({ status: 400 })
})

test.for<[string, string]>([
  ['null', 'null'],
  ['a long text', `"${'t'.repeat(100_000)}"`],
  ['a deep list', lists(50_000)],
])('%s as priority and traceparent is ignored, like such a header', async ([, value]) => {
  const { url } = await startServers({ rules: RULES })
  expect(await streamed(url, `500,${keyed('a')},${value},${value}`)).toMatchObject({ remaining: 8 })
})

test('a key that is not UTF-8 gets the same problem as in a request', async () => {
  const { url } = await startServers({ rules: RULES })
  const body = Buffer.from(keyed('José'), 'latin1')
  const detail = `In the body, line 1, column ${body.indexOf(0xe9) + 1} has bytes that are not UTF-8: send it in UTF-8.`
  expect(await post(url, body)).toMatchObject({ status: 400, detail })
  expect(await streamed(url, '500,', body)).toMatchObject({ status: 400, detail })
})

test.for(['0', '-1', '1.5', '9007199254740992', '"1"'])(
  'the id %s cannot be answered, so its line gets 400',
  async (id) => {
    const stream = await openRawStream((await startServers({ rules: RULES })).url)
    stream.socket.write(`[[${id},500,${keyed('a')}]]\n`)
    expect(await stream.read()).toMatchObject([[0, { status: 400 }, {}]])
  },
)
