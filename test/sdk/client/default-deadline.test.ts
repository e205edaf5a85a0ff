import { createServer } from 'node:http'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createClient } from '../../../src/sdk/client/index.ts'
import { listenLocally } from '../../support/http/test-servers.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { CHECK, DECISION } from './sample-check.ts'

/** See "The roll call" in docs/internals/proofs.md. */
const ROLL_CALL_MS = 250

test.each([1, 3])('the first of %i nodes gets enough time for a roll call', async (nodes) => {
  const timeoutsMs: number[] = []
  const listen = async () => {
    const server = createServer(({ headers }, response) => {
      timeoutsMs.push(Number(headers['weir-timeout-ms']))
      response.end(JSON.stringify(DECISION))
    })
    return `http://127.0.0.1:${await listenLocally(server)}`
  }
  const url = await Promise.all(Array.from({ length: nodes }, listen))
  const client = createClient({ url, onFailure: 'open' })
  onTestFinished(() => client.close())
  // A stall of this process would shorten the time that is left.
  const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  const answer = client.check(CHECK)
  now.mockRestore()
  await answer
  await expect.poll(() => timeoutsMs.length, { timeout: PATIENCE_MS }).toBeTruthy()
  expect(timeoutsMs[0]).toBeGreaterThanOrEqual(ROLL_CALL_MS)
})
