import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import { RecordedTerminal } from '../../../cli/recorded-terminal.ts'
import { openRawStream } from '../../../support/http/check-streams.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const { write } = temporaryFolder()
const nodes = nodesToClose()

const KEPT = 'a'.repeat(32)
const REMOVED = 'b'.repeat(32)
const CHECK = [1, 500, { rule: 'api', key: 'a' }]
const ANSWER = [[1, expect.objectContaining({ allowed: true }), 0]]

async function start() {
  const dataTokenFile = write('data.token', `${KEPT}\n${REMOVED}\n`)
  const rules = [{ name: 'api', limits: [{ rate: '10/d' }] }]
  const node = await nodes.create({ rules, dataTokenFile })
  const renew = (text: string) => {
    writeFileSync(dataTokenFile, text)
    return node.renewCredentials()
  }
  return { node, renew }
}

const openStream = (url: string, token: string) =>
  openRawStream(url, `authorization: Bearer ${token}\r\n`)

test.each([
  ['removed', KEPT, 401],
  ['only for reading', `${KEPT}\n${REMOVED} read-only`, 403],
])('at each address, a stream ends when its token is %s', async (_, tokens, status) => {
  const { node, renew } = await start()
  const [first, second] = [await node.listen('127.0.0.1:0'), await node.listen('127.0.0.1:0')]
  expect((await openRawStream(second)).status).toBe(401)
  const kept = await openStream(first, KEPT)
  const removed = [await openStream(first, REMOVED), await openStream(second, REMOVED)]
  const ended = removed.map(({ socket }) => once(socket, 'end'))
  await renew(tokens)
  await Promise.all(ended)
  for (const stream of removed) expect(await stream.read()).toBe('closing')
  expect((await openStream(first, REMOVED)).status).toBe(status)
  expect(await kept.ask(CHECK)).toEqual(ANSWER)
})

test('the old tokens stay if the new file is not valid', async () => {
  const { node, renew } = await start()
  const url = await node.listen('127.0.0.1:0')
  const stream = await openStream(url, KEPT)
  await renew('')
  expect(await stream.ask(CHECK)).toEqual(ANSWER)
  expect((await openRawStream(url)).status).toBe(401)
})

test('the commands for checks send the token of --token-file', async () => {
  const { node } = await start()
  const args = ['--url', await node.listen('127.0.0.1:0'), '--rule', 'api', '--key', 'a']
  const token = ['--token-file', write('client.token', KEPT)]
  for (const command of ['check', 'gate', 'peek', 'explain']) {
    expect(await run([command, ...args], new RecordedTerminal())).toBe('rejected')
    expect(await run([command, ...args, ...token], new RecordedTerminal())).toBe('ok')
  }
})
