import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { describe, expect, test } from 'vitest'
import { closeServer } from '../../../src/protocols/http/draining.ts'
import { atEndOfTurn } from '../../../src/protocols/http/end-of-turn.ts'
import { listen } from '../../../src/protocols/server/listen-address.ts'
import { buildServers } from '../../support/http/http-servers.ts'

describe('a value that is already there', () => {
  test('waits for the end of the turn, together with others and in order', async () => {
    const seen: string[] = []
    const record = (word: string) => seen.push(word)
    const waiting = [atEndOfTurn('first').then(record), atEndOfTurn('second').then(record)]
    process.nextTick(record, 'after this event')
    setImmediate(record, 'next turn')
    await Promise.all(waiting)
    expect(seen).toEqual(['after this event', 'first', 'second'])
  })

  test('waits again in the next turn', async () => {
    for (const turn of [1, 2]) {
      const seen: string[] = []
      process.nextTick(() => seen.push('after this event'))
      await atEndOfTurn(turn)
      expect(seen, `turn ${turn}`).toEqual(['after this event'])
    }
  })
})

test('a promise does not wait for the end of the turn', async () => {
  const seen: string[] = []
  setImmediate(() => seen.push('end of turn'))
  seen.push(await atEndOfTurn(Promise.resolve('answer')))
  expect(seen).toEqual(['answer'])
})

test('a server decides all requests that have arrived before it answers the first', async () => {
  const { data, node } = buildServers()
  const { hostname, port } = new URL(await listen(data, '127.0.0.1:0'))
  const sockets = [1, 2].map(() => connect(Number(port), hostname))
  const ask = async () => {
    const answers = sockets.map((socket) => once(socket, 'data'))
    for (const socket of sockets) socket.write(REQUEST)
    await Promise.all(answers)
  }
  // Now the server has both connections.
  await ask()
  const responses: ServerResponse[] = []
  data.server.prependListener('request', (_, response) => responses.push(response))
  const answered: boolean[][] = []
  const check = node.driver.check.bind(node.driver)
  node.driver.check = (request) => {
    answered.push(responses.map(({ headersSent }) => headersSent))
    return check(request)
  }
  await ask()
  for (const socket of sockets) socket.destroy()
  await closeServer(data)
  expect(answered).toEqual([[false], [false, false]])
})

const REQUEST = 'GET /v1/gate?rule=per-user&key=a HTTP/1.1\r\nHost: weir\r\n\r\n'
