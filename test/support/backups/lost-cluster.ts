import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'vitest'
import { fetchJson } from '../http/json-requests.ts'
import { weir } from '../processes/key-change.ts'
import { checkAt } from '../processes/node-requests.ts'
import type { RealCluster } from '../processes/real-cluster.ts'
import { endNodes, type RealNode } from '../processes/real-node.ts'
import { customers } from './quotas.ts'

// Real nodes under traffic: backup, loss of all nodes, restore. The rules are `QUOTA_RULES`.

const [QUOTA, OWN_QUOTA] = [100_000, 500_000]
const KEYS = customers(300)
/** These keys get checks all the time. */
const BUSY = KEYS.slice(0, 10)
const USED_BEFORE = 5_000
const PAUSE_MS = 5

/** Sends checks of `BUSY` to all nodes in turn while `act` runs. Returns the tokens of each key. */
async function underTraffic(
  nodes: readonly RealNode[],
  act: (used: () => readonly number[]) => Promise<unknown>,
): Promise<readonly number[]> {
  const used = BUSY.map(() => 0)
  let isRunning = true
  let checks = 0
  const round = async () => {
    for (const [at, key] of BUSY.entries()) {
      const node = nodes[checks++ % nodes.length] as RealNode
      expect(await checkAt(node, { rule: 'quota', key })).toMatchObject({ allowed: true })
      used[at] = (used[at] as number) + 1
      await delay(PAUSE_MS)
    }
  }
  await round()
  const traffic = async () => {
    while (isRunning) await round()
  }
  const acting = act(() => [...used]).finally(() => {
    isRunning = false
  })
  await Promise.all([traffic(), acting])
  return used
}

async function usedAt({ url }: RealNode): Promise<number[]> {
  type Answers = { answers: { limit: number[]; remaining: number[] } }
  const body = { rule: 'quota', keys: KEYS, cost: 0 }
  const { limit, remaining } = (await fetchJson<Answers>(`${url}/v1/check`, body)).answers
  expect(limit).toEqual(KEYS.map((_, at) => (at === 0 ? OWN_QUOTA : QUOTA)))
  return remaining.map((left, at) => (limit[at] as number) - left - USED_BEFORE)
}

export interface Loss {
  readonly backup: (node: RealNode) => Promise<unknown>
  /** Runs between the backup and the loss. */
  readonly meanwhile?: (node: RealNode) => Promise<unknown>
  readonly newNodes: number
  readonly flags?: readonly string[]
  readonly restore: (node: RealNode) => Promise<unknown>
}

/** Afterwards each key has its limit, the use of the backup, and all use in the new cluster. */
export async function loseAndRestore(cluster: RealCluster, loss: Loss): Promise<void> {
  const old = cluster.live
  const [first] = old as [RealNode]
  const limits = [
    '--key',
    KEYS[0] as string,
    '--limits',
    `[{"rate":"${OWN_QUOTA}/month"}]`,
    '--wait-all',
  ]
  await weir('limits', 'set', '--rule', 'quota', ...limits, '--admin', first.admin)
  await fetchJson(`${first.url}/v1/check`, { rule: 'quota', keys: KEYS, cost: USED_BEFORE })
  await expect.poll(() => usedAt(first), { interval: 250 }).toEqual(KEYS.map(() => 0))
  let atStart: readonly number[] = []
  const atEnd = await underTraffic(old, (used) => {
    atStart = used()
    return loss.backup(first)
  })
  await loss.meanwhile?.(first)
  await endNodes(old, 'SIGKILL')

  const seed = await cluster.launch('new1', [], loss.flags)
  const names = Array.from({ length: loss.newNodes - 1 }, (_, at) => `new${at + 2}`)
  await Promise.all(names.map((name) => cluster.launch(name, seed.peer, loss.flags)))
  await cluster.settled(loss.newNodes)
  const since = await underTraffic(cluster.live, async () => {
    await loss.restore(seed)
    await loss.restore(cluster.live.at(-1) as RealNode)
  })
  // The backup has a check during it or not. All other use is exact.
  const wrongAt = async (node: RealNode) =>
    (await usedAt(node)).flatMap((used, at) => {
      const restored = used - (since[at] ?? 0)
      return restored >= (atStart[at] ?? 0) && restored <= (atEnd[at] ?? 0) ? [] : { at, restored }
    })
  for (const node of cluster.live)
    await expect.poll(() => wrongAt(node), { interval: 250 }).toEqual([])
  const sum = (counts: readonly number[]) => counts.reduce((a, b) => a + b)
  console.info(
    `${old.length} nodes lost, ${loss.newNodes} restored twice: ${KEYS.length} quotas and their limits are right at each node; ${sum(atEnd) - sum(atStart)} checks during the backup, ${sum(since)} in the new cluster, none failed`,
  )
}
