import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { listenOnLoopback } from '../../../src/cli/dev/ports.ts'
import { run } from '../../../src/cli/program.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

const COMMON = { incarnation: 1, linked: false, addresses: [] }
const MEMBERS = [
  { ...COMMON, id: 'id-1', name: 'n1', state: 'active', self: true, heardMsAgo: 0 },
  { ...COMMON, id: 'id-2', name: 'n2', state: 'dead', self: false, heardMsAgo: 9_000 },
]

test.each([
  ['unreachable', 2, '1 of 2 running, 1 unreachable;'],
  ['failed', 1, '1 of 2 running;'],
])('a dead member is %s if %d may be alive', async (word, members, summary) => {
  const cluster = { node: 'n1', id: 'id-1', view: 1, members: MEMBERS }
  const status = { ...cluster, partition: { reached: 1, members } }
  const server = createServer(({ url }, response) => {
    response.setHeader('content-type', 'application/json')
    response.end(JSON.stringify(url === '/api/v1/status' ? status : cluster))
  })
  onTestFinished(() => void server.close())
  const admin = `http://127.0.0.1:${await listenOnLoopback(server, 0)}`
  const terminal = new RecordedTerminal()
  expect(await run(['cluster', 'status', '--admin', admin], terminal)).toBe('ok')
  expect(terminal.printed[2]?.split(/ +/).slice(0, 2)).toEqual(['n2', word])
  expect(terminal.printed.at(-1)).toContain(summary)
})
