import { expect, test } from 'vitest'
import { Relay } from '../../../support/http/check-streams.ts'
import { openClient, startServers } from '../../../support/http/test-servers.ts'
import { hasNginx, startNginx } from '../../../support/proxies/nginx.ts'
import { CHECK } from '../sample-check.ts'

const UPGRADE = `proxy_http_version 1.1;
  proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;`

test.skipIf(!hasNginx).each([
  ['does not pass on Upgrade, the client asks once and keeps to HTTP', '', false],
  ['passes on Upgrade, the client uses a stream', UPGRADE, true],
])('if nginx %s', async (_, settings, hasStream) => {
  const relay = await Relay.start(await startNginx((await startServers()).url, settings))
  const client = openClient(relay.url)
  for (let round = 0; round < 50; round++) {
    const check = () => client.check({ ...CHECK, key: `${round}` })
    const answers = await Promise.all([check(), check(), check(), check()])
    const reasons = answers.map(({ reason }) => reason).sort()
    expect(reasons).toEqual(['over_limit', 'under_limit', 'under_limit', 'under_limit'])
  }
  expect([relay.count('GET /v1/stream'), relay.lineSizes.length > 0]).toEqual([1, hasStream])
})
