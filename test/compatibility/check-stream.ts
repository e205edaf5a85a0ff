import { once } from 'node:events'
import { get } from 'node:http'
import type { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { startTestNode } from './frozen.ts'
import { SECOND_MS } from './scenario.ts'

const CHECK = { rule: 'hourly', key: 'größe', cost: 25 }
const TRACEPARENT = '00-0123456789abcdef0123456789abcdef-fedcba9876543210-01'

/** They get a whole answer, a similar one, a refusal, a problem and the usage. */
export const STREAM_LINES: readonly unknown[] = [
  [[1, 30_000, CHECK]],
  [[2, 30_000, CHECK, null, TRACEPARENT]],
  [[3, 30_000, CHECK, 'high']],
  [[4, 30_000, { ...CHECK, rule: 'unknown' }]],
  [[5, 30_000, { ...CHECK, rule: 'monthly', usage: true }]],
]

/** Sends the lines on a check stream of a new node. Returns the line that follows each. */
export async function askOnStream(rules: string, lines: readonly unknown[]): Promise<unknown[]> {
  const node = await startTestNode({
    name: 'first',
    rules,
    keysMax: 10_000,
    clock: { nowMs: () => SECOND_MS },
  })
  try {
    const headers = { connection: 'upgrade', upgrade: 'weir-checks/1' }
    const request = get(`${await node.listen('127.0.0.1:0')}/v1/stream`, { headers })
    const socket: Socket = (await once(request, 'upgrade'))[1]
    const reader = createInterface(socket)
    const results: unknown[] = []
    for (const line of lines) {
      socket.write(`${JSON.stringify(line)}\n`)
      results.push(JSON.parse((await once(reader, 'line'))[0]))
    }
    socket.destroy()
    return results
  } finally {
    await node.close()
  }
}
