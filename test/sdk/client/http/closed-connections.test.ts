import { describe, expect, test } from 'vitest'
import { QUIET_MS_MAX } from '../../../../src/sdk/client/event-loop.ts'
import { openStreams, Relay } from '../../../support/http/check-streams.ts'
import { openClient, startServers } from '../../../support/http/test-servers.ts'
import { CHECK } from '../sample-check.ts'

function compute(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, QUIET_MS_MAX + 5)
}

describe('a proxy has closed the kept connections while the program was busy', () => {
  async function start() {
    const relay = await Relay.start((await startServers()).url)
    return { relay, client: openClient(relay.url) }
  }

  test.each(['check', 'penalty'] as const)('%s uses a new one, and counts once', async (call) => {
    const { relay, client } = await start()
    await client.check(CHECK)
    relay.closeConnections()
    compute()
    expect(await client[call](CHECK)).toMatchObject({ remaining: 1 })
  })

  test.each(['before', 'after'])('so do checks for a stream, made %s that', async (when) => {
    const { relay, client } = await start()
    await openStreams(client, relay)
    const ask = () => Promise.all([client.check(CHECK), client.check(CHECK)])
    const early = when === 'before' ? ask() : undefined
    relay.closeConnections()
    compute()
    const answers = await (early ?? ask())
    expect(answers.map(({ reason }) => reason)).toEqual(['under_limit', 'under_limit'])
    expect(await client.check(CHECK)).toMatchObject({ allowed: true, remaining: 0 })
  })
})
