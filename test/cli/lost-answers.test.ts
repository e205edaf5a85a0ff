import { createServer, type Server } from 'node:http'
import { beforeEach, expect, test } from 'vitest'
import { run } from '../../src/cli/program.ts'
import { listenLocally } from '../support/http/test-servers.ts'
import { RecordedTerminal } from './recorded-terminal.ts'

// A node makes a change, and its answer is lost.

let server: Server
let address: string
let terminal: RecordedTerminal

const FOUND = { id: 'l1', limits: [], rollouts: [{ id: 'r1', rule: 'api', state: 'running' }] }

beforeEach(async () => {
  terminal = new RecordedTerminal()
  server = createServer((request, response) => {
    if (request.method === 'GET') response.end(JSON.stringify(FOUND))
    else request.resume().on('end', () => response.destroy())
  })
  address = `http://127.0.0.1:${await listenLocally(server)}`
})

const weir = (...words: readonly string[]) => run([...words, '--admin', address], terminal)
const ONE = ['--rule', 'api', '--key', 'ann']
const LIMITS = ['--rule', 'api', '--limits', '[{"rate":"5/m"}]']

test.each([
  ['weir limits history', ['limits', 'set', ...LIMITS]],
  ['weir limits history', ['limits', 'block', ...ONE]],
  ['weir limits history', ['limits', 'rm', ...ONE]],
  ['weir limits history', ['limits', 'undo', ...ONE]],
  ['weir rollout status', ['rollout', 'start', ...LIMITS]],
  ['weir rollout status', ['rollout', 'promote']],
  ['weir rollout status', ['rollout', 'abort']],
  ['weir cluster status', ['cluster', 'forget', 'n2']],
  ['weir cluster status', ['cluster', 'join', '10.0.0.1:4001']],
  ['weir peek', ['reset', ...ONE]],
])('%s shows whether the change was made: %j', async (shownBy, words) => {
  expect(await weir(...words)).toBe('unreachable')
  const [error, ...others] = terminal.errors.join('\n').split('\n')
  expect(error).toMatch(`weir: no answer from ${address}: `)
  expect(others).toEqual([
    `the change may have been made: "${shownBy}" shows whether, also on another node`,
  ])
})

test('a dry run changes nothing', async () => {
  expect(await weir('limits', 'set', ...LIMITS, '--dry-run')).toBe('unreachable')
  expect(terminal.errors.join()).not.toContain('\n')
})

test('no change is made if no node has received it', async () => {
  server.close()
  expect(await weir('limits', 'set', ...LIMITS)).toBe('unreachable')
  expect(terminal.errors).toEqual([expect.stringMatching(/ECONNREFUSED.*$/)])
})

test.each([
  ['a proxy that has not waited', 504, '<h1>Gateway Timeout</h1>', 2],
  ['a node that did not finish', 500, '{"title":"Internal","code":"internal"}', 2],
  ['a node that refuses', 503, '{"title":"Unavailable","code":"draining"}', 1],
])('an error of %s', async (_, status, body, lines) => {
  server.removeAllListeners('request')
  server.on('request', (_request, response) => response.writeHead(status).end(body))
  expect(await weir('limits', 'set', ...LIMITS)).toBe('rejected')
  expect(terminal.errors.join().split('\n')).toHaveLength(lines)
})
