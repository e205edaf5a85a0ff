import { describe, expect, onTestFinished, test } from 'vitest'
import {
  type ClientLoad,
  ClosedLoopClients,
  type Outcomes,
} from '../../support/load/closed-loop-clients.ts'
import { within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'

/** The turns of the event loop with all of the load. Much longer than a node accepts. */
const TURN_MS = 700
const BATCH_KEYS = 1_000
/** In its first late turn, the node does not know yet what helps. */
const REJECTED_FIRST = 50
/** So many batches are rejected before the shares are compared. */
const REJECTED = 250
/** So many checks of each other kind have an outcome by then: a single one says nothing. */
const OUTCOMES = 100
const DEADLINE_MS = 60_000
/**
 * Just above `Retry-After`. A node queues earlier retries of a greedy tenant, and may then answer all
 * of them without being overloaded: see `bench/scenarios/early-retries.ts`.
 */
const TENANT_RETRY_MS = 1_050

/** Sends more batches than the node can answer in time, and single checks of others. */
async function overload(
  flags: readonly string[],
  batchLoad: Pick<ClientLoad, 'headers' | 'retryMs'>,
  checkHeaders: readonly Record<string, string>[],
): Promise<{ batches: Outcomes; checks: readonly Outcomes[] }> {
  const { url } = await (await emptyCluster()).launch('n1', [], flags)
  const clients = new ClosedLoopClients(url)
  onTestFinished(() => clients.stop())
  const batchMs = await clients.timeOf(BATCH_KEYS)
  const connections = Math.min(500, Math.ceil(TURN_MS / batchMs))
  const checks = checkHeaders.map((headers) => {
    return clients.start({ headers, connections: 10, keys: 1, pauseMs: 10 })
  })
  const batches = clients.start({ ...batchLoad, connections, keys: BATCH_KEYS })
  await within(DEADLINE_MS, async () => batches.rejected >= REJECTED_FIRST)
  for (const outcomes of [batches, ...checks]) outcomes.reset()
  await within(DEADLINE_MS, async () => {
    return batches.rejected >= REJECTED && checks.every(({ total }) => total >= OUTCOMES)
  })
  return { batches, checks }
}

describe('an overloaded node', () => {
  test('rejects low priorities, and answers the others', async () => {
    const { batches, checks } = await overload([], { headers: { 'weir-priority': 'low' } }, [
      { 'weir-priority': 'high' },
      {},
    ])
    expect([...batches.retryAfter]).toEqual(['1'])
    for (const { rejectedShare } of checks) {
      expect(rejectedShare).toBeLessThan(batches.rejectedShare / 4)
    }
  })

  test('rejects a greedy tenant, and answers the others', async () => {
    const flags = ['--tenant-key', '{header.x-tenant}']
    const greedy = { headers: { 'x-tenant': 'greedy' }, retryMs: TENANT_RETRY_MS }
    const { batches, checks } = await overload(flags, greedy, [
      { 'x-tenant': 'a' },
      { 'x-tenant': 'b' },
    ])
    for (const { rejectedShare } of checks) {
      expect(rejectedShare).toBeLessThan(batches.rejectedShare / 4)
    }
  })
})
