import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Connector } from '../../../../src/sdk/client/http/connector.ts'
import type { PendingRequest } from '../../../../src/sdk/client/http/request-pool.ts'
import { StreamConnection } from '../../../../src/sdk/client/stream/stream-connection.ts'
import { Relay, turnsUntil } from '../../../support/http/check-streams.ts'
import { startServers } from '../../../support/http/test-servers.ts'
import { CHECK } from '../sample-check.ts'

test.each([
  { when: 'long before its timeout', timeoutMs: 60_000, state: 'open' },
  { when: 'after its timeout', timeoutMs: 10, state: 'ending' },
])(
  'if an unanswered check is withdrawn $when, its stream is $state',
  async ({ timeoutMs, state }) => {
    const relay = await Relay.start((await startServers()).url)
    const ignore = () => undefined
    const stream = new StreamConnection(new Connector({ origin: relay.url }), {
      onHandshakeEnd: ignore,
      sendElsewhere: ignore,
    })
    onTestFinished(() => stream.destroy())
    await turnsUntil(() => stream.state === 'open')
    relay.pause()
    const body = JSON.stringify(CHECK)
    const request: PendingRequest = {
      path: '/v1/check',
      body,
      timeoutMs,
      priority: undefined,
      isSent: false,
      onEnd: ignore,
    }
    stream.post(request)
    await turnsUntil(() => request.isSent)
    await delay(20)
    stream.cancel(request)
    expect(stream.state).toBe(state)
  },
)
