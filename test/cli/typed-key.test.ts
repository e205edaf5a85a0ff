import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { run } from '../../src/cli/program.ts'
import { startScripted } from '../support/http/test-servers.ts'
import { RecordedTerminal } from './recorded-terminal.ts'

/** Runs a command, and returns the keys that a server has received. */
async function send(command: string, key: string) {
  const server = await startScripted(() => ({ status: 400, body: { detail: 'refused' } }))
  const terminal = new RecordedTerminal()
  const listener = command === 'check' ? '--url' : '--admin'
  await run([command, listener, server.url, '--rule', 'api', '--key', key], terminal)
  return { asked: server.asked, errors: terminal.errors.join('\n') }
}

test.each(['check', 'reset'])('weir %s hashes a long key as the clients do', async (command) => {
  const token = 'é'.repeat(150)
  const key = `sha256:${createHash('sha256').update(token).digest('hex')}`
  expect((await send(command, token)).asked).toMatchObject([{ key }])
})

test('a command says how to name a key with bytes that are not UTF-8', async () => {
  expect((await send('reset', 'J\ufffdrgen')).errors).toContain('use the ~sha256: text')
  expect((await send('reset', 'Jürgen')).errors).not.toContain('~sha256:')
})
