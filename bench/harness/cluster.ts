import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { writePreSharedKey } from '../../src/cli/commands/keygen.ts'
import type { ClusterStatus } from '../../src/runtime/node-api.ts'
import { BATCH_CHECKS, keyTexts, type Limit, RULE } from '../load/workload.ts'
import type { Core } from './cores.ts'
import type { ServedNode, TestBed } from './test-bed.ts'

interface ClusterOptions {
  readonly limit?: Limit
  /** Further flags of each node. */
  readonly flags?: readonly string[]
}

type NodesAt<Places> = { readonly [At in keyof Places]: ServedNode }

/**
 * Starts real nodes with a pre-shared key, one for each item of `places`. Resolves when all know
 * each other.
 */
export async function startCluster<const Places extends readonly Core[]>(
  stand: TestBed,
  places: Places,
  { limit, flags = [] }: ClusterOptions = {},
): Promise<NodesAt<Places>> {
  // A stand may see several clusters, one after the other.
  const secret = join(await mkdtemp(join(stand.folder, 'cluster-')), 'secret.key')
  await writePreSharedKey(secret)
  const nodes: ServedNode[] = []
  for (const [number, core] of places.entries()) {
    const seeds = nodes.flatMap(({ peer }) => peer)
    const own = [
      ...['--listen', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0'],
      ...['--secret-file', secret, ...(seeds.length > 0 ? ['--seeds', seeds.join(',')] : [])],
    ]
    nodes.push(await stand.node(`n${number + 1}`, core, [...own, ...flags], limit))
  }
  await waitUntilLinked(nodes)
  return nodes as NodesAt<Places>
}

const SETTLE_TIMEOUT_MS = 20_000
const SETTLE_POLL_MS = 50
const BUSY_RETRY_MS = 20

/** Resolves when each of these nodes sees a cluster of `size` members. */
export async function waitUntilLinked(
  nodes: readonly ServedNode[],
  size = nodes.length,
): Promise<void> {
  const endMs = performance.now() + SETTLE_TIMEOUT_MS
  for (;;) {
    const seen = await Promise.all(nodes.map(activeMembers))
    if (seen.every((active) => active === size)) return
    if (performance.now() > endMs) throw new Error(`${size} nodes did not become a cluster`)
    await delay(SETTLE_POLL_MS)
  }
}

/** The members that a node is linked with, and itself. */
export async function activeMembers({ admin }: ServedNode): Promise<number> {
  const status = (await (await fetch(`${admin}/api/v1/cluster`)).json()) as ClusterStatus
  return status.members.filter((one) => one.state === 'active' && (one.self || one.linked)).length
}

/** So many keys by the name of their owner, as a node says when asked without taking anything. */
export async function keysByOwner(
  { url }: ServedNode,
  count: number,
): Promise<Map<string, string[]>> {
  const keys = keyTexts(count)
  const byOwner = new Map<string, string[]>()
  for (let from = 0; from < keys.length; from += BATCH_CHECKS) {
    const asked = keys.slice(from, from + BATCH_CHECKS)
    const checks = asked.map((key) => ({ rule: RULE, key, cost: 0 }))
    const { answers } = (await postCheck(url, { checks })) as { answers: { owner: string }[] }
    for (const [at, { owner }] of answers.entries()) {
      byOwner.set(owner, [...(byOwner.get(owner) ?? []), asked[at] as string])
    }
  }
  return byOwner
}

/** Returns the answer. Asks again while the node sheds load, as it may on a busy machine. */
export async function postCheck(url: string, body: object): Promise<unknown> {
  const endMs = performance.now() + SETTLE_TIMEOUT_MS
  for (;;) {
    const response = await postJson(`${url}/v1/check`, body)
    const text = await response.text()
    if (response.ok) return JSON.parse(text)
    const isBusy = response.status === 503 && performance.now() < endMs
    if (!isBusy) throw new Error(`a batch was answered ${response.status}: ${text}`)
    await delay(BUSY_RETRY_MS)
  }
}

export function postJson(url: string, body: object): Promise<Response> {
  const headers = { 'content-type': 'application/json' }
  return fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
}
