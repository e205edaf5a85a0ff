import { expect, test } from 'vitest'
import { openClient, startServers } from '../../support/http/test-servers.ts'
import { makeLate } from '../../support/processes/late-nodes.ts'
import { type AppOptions, apps } from './apps.ts'

test.each(apps)('%s: an overloaded sidecar rejects checks by their priority', async (_, start) => {
  const { url, shedding } = await startServers()
  makeLate(shedding)
  for (const count of ['all', 'failed']) {
    for (const [priority, status] of Object.entries({ high: 200, low: 503 })) {
      const client = openClient(url, { onFailure: 'closed' })
      const options = { client, rule: 'per-user', key: () => 'a', priority, count }
      const app = await start(options as AppOptions)
      expect((await fetch(app)).status, `${priority} ${count}`).toBe(status)
    }
  }
})
