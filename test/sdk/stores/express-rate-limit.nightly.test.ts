import { createRequire } from 'node:module'
import { join } from 'node:path'
import express from 'express'
import type { rateLimit } from 'express-rate-limit'
import { beforeAll, expect, test } from 'vitest'
import { WeirStore } from '../../../src/sdk/stores/express-rate-limit.ts'
import { runIn } from '../../applications/install.ts'
import { openClient, serveHttp, startServers } from '../../support/http/test-servers.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { RULES } from './documented-rules.ts'

/** 6.0.0 itself cannot be loaded with `require`. */
const VERSIONS = ['6.0.5', '7.0.0', '8']

const { folder, write } = temporaryFolder()

beforeAll(async () => {
  write('package.json', '{}')
  const packages = VERSIONS.map((version) => `limit-${version}@npm:express-rate-limit@${version}`)
  await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', 'express@4', ...packages])
}, 300_000)

test.each(VERSIONS)('express-rate-limit %s counts, skips and resets', async (version) => {
  const exported = createRequire(join(folder, 'package.json'))(`limit-${version}`)
  const library: typeof rateLimit = exported.rateLimit ?? exported
  const store = new WeirStore({ client: openClient((await startServers({ rules: RULES })).url) })
  const limiter = library({ store, windowMs: 3_600_000, max: 2, skipFailedRequests: true })
  const app = express().use(limiter)
  app.get('/:status', (request, response) => void response.sendStatus(+request.params.status))
  const url = await serveHttp(app)
  const statuses: number[] = []
  for (const path of [401, 401, 200, 200, 200])
    statuses.push((await fetch(`${url}/${path}`)).status)
  expect(statuses).toEqual([401, 401, 200, 200, 429])

  void limiter.resetKey('127.0.0.1')
  expect((await fetch(`${url}/200`)).headers.get('x-ratelimit-remaining')).toBe('1')
})
