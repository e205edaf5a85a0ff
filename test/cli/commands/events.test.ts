import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { listenOnLoopback } from '../../../src/cli/dev/ports.ts'
import { run } from '../../../src/cli/program.ts'
import { RecordedTerminal } from '../recorded-terminal.ts'

const EVENTS = [
  ['failed', 'n1 has failed'],
  ['split', 'split'],
  ['failed', 'n2 has failed', 'n3'],
  ['failed', 'n4 has failed'],
  ['split_ended', 'healed'],
  ['failed', 'n3 has failed', 'n1'],
].map(([type, text, seenBy], at) => ({ time: new Date(at).toISOString(), type, text, seenBy }))

async function printedEvents(...flags: string[]): Promise<readonly string[]> {
  const server = createServer((_, response) => {
    response.setHeader('content-type', 'application/json')
    response.end(JSON.stringify({ events: EVENTS, missing: [] }))
  })
  onTestFinished(() => void server.close())
  const admin = `http://127.0.0.1:${await listenOnLoopback(server, 0)}`
  const terminal = new RecordedTerminal()
  expect(await run(['events', '--admin', admin, ...flags], terminal)).toBe('ok')
  return terminal.printed
}

test('a node that falls silent during a split is unreachable, and at other times it has failed', async () => {
  const [, ...rows] = await printedEvents()
  expect(rows.map((row) => row.replace(/^\S+ +/, ''))).toEqual([
    'n1 has failed',
    'split',
    'n2 is unreachable, as n3 sees it',
    'n4 is unreachable',
    'healed',
    'n3 has failed, as n1 sees it',
  ])
})

test('programs get the events as the node has recorded them', async () => {
  const [json = ''] = await printedEvents('--json')
  expect(JSON.parse(json).events).toEqual(EVENTS)
})
