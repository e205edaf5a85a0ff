import { setTimeout as delay } from 'node:timers/promises'
import { isBlock } from '../../src/control/managed/blocks.ts'
import type { RateLimitClient } from '../support/envoy/rate-limit-client.ts'
import type { Client, EnvoyReply, EnvoyRequest, Reply, Subject } from './client.ts'
import type { Limit } from './limit.ts'

export interface NodeAccess {
  readonly url: string
  readonly admin: string
  readonly region: string
  readonly envoy: RateLimitClient
}

/** Clocks count whole milliseconds, and client and node read them at different times. */
const CLOCK_MS = 2

const OVERLOADED_MS = 500

/** A node waits no longer for the owner of a key. */
const FORWARD_TIMEOUT_MS = 150

const ENVOY_DEADLINE_MS = 120_000

/** What is set for the key at run time. */
interface Listed {
  readonly id: string
  readonly limits: readonly { readonly version: string; readonly limits: unknown }[]
}

/** Asks real nodes, by HTTP and by Envoy's gRPC. */
export class NetworkClient implements Client {
  readonly hasVirtualTime = false
  readonly #nodes: readonly NodeAccess[]

  constructor(nodes: readonly NodeAccess[]) {
    this.#nodes = nodes
  }

  get forwards(): boolean {
    return this.#nodes.length > 1
  }

  get nowMs(): number {
    return Date.now()
  }

  regionOf(node: number): string {
    return this.#node(node).region
  }

  async pause(ms: number): Promise<void> {
    if (ms > 0) await delay(ms)
  }

  nextGapMs(): number {
    return 0
  }

  ask(action: string, body: object, node: number): Promise<Reply> {
    const { url, admin } = this.#node(node)
    const target = `${action === 'reset' ? admin : url}/v1/${action}`
    return this.#timed(() => send(target, 'POST', body)) as Promise<Reply>
  }

  /** The time of a held check does not show that an owner was late, only its `consistency` does. */
  async hold(action: string, body: object, node: number): Promise<Reply> {
    const target = `${this.#node(node).url}/v1/${action}`
    const reply = await this.#timed(() => send(target, 'POST', body, { 'weir-wait': 'true' }))
    return { ...(reply as Reply), isLate: false }
  }

  async call({ descriptors, ...request }: EnvoyRequest, node: number): Promise<EnvoyReply> {
    const wrapped = descriptors.map(({ hitsAddend: value, ...descriptor }) => {
      return value === undefined ? descriptor : { ...descriptor, hitsAddend: { value } }
    })
    const { envoy } = this.#node(node)
    const reply = await this.#timed(() =>
      envoy.call({ ...request, descriptors: wrapped }, ENVOY_DEADLINE_MS),
    )
    // Only decisions that are not exact have metadata.
    return 'dynamicMetadata' in reply ? { ...reply, consistency: 'degraded' } : reply
  }

  /** A check with cost 0 goes to the owner, after all that was sent before. */
  async awaitOwners(subjects: readonly Subject[], node: number): Promise<readonly number[]> {
    if (!this.forwards) return []
    const checks = subjects.map((subject) => ({ ...subject, cost: 0 }))
    const { answers } = (await this.ask('check', { checks }, node)) as { answers?: Reply[] }
    return answers?.flatMap(({ reason }, key) => (reason === 'under_limit' ? [] : key)) ?? []
  }

  async setLimits(
    subject: Subject,
    limits: readonly Limit[] | undefined,
    node: number,
  ): Promise<boolean> {
    const { admin } = this.#node(node)
    if (limits !== undefined)
      await send(`${admin}/api/v1/rate-limits?wait=all`, 'POST', { ...subject, limits })
    // A block stays until it is removed, and may cover other limits.
    for (;;) {
      const {
        id,
        limits: [present],
      } = await listed(admin, subject)
      const isCovered = limits === undefined || (isBlock(present?.limits) && !isBlock(limits))
      if (present === undefined || !isCovered) break
      await send(`${admin}/api/v1/rate-limits/${id}?wait=all`, 'DELETE')
    }
    // Members that seem dead do not count as missing, so each node is asked.
    const versions = this.#nodes.map(async (other) => {
      return (await listed(other.admin, subject)).limits[0]?.version
    })
    return new Set(await Promise.all(versions)).size === 1
  }

  close(): void {
    // Sequences share their connections.
  }

  #node(node: number): NodeAccess {
    return this.#nodes[node] as NodeAccess
  }

  async #timed(request: () => Promise<Record<string, unknown>>): Promise<EnvoyReply> {
    for (;;) {
      const min = Date.now() - CLOCK_MS
      const body = await request()
      const max = Date.now() + CLOCK_MS
      const isLate = this.#nodes.length > 1 && max - min > FORWARD_TIMEOUT_MS
      // An overloaded node has counted nothing.
      const isOverloaded =
        body.code === 'overloaded' || String(body.details).includes('more requests than')
      if (!isOverloaded) return { ...body, atMs: { min, max }, isLate }
      await delay(OVERLOADED_MS)
    }
  }
}

async function listed(admin: string, subject: Subject): Promise<Listed> {
  const query = new URLSearchParams({ ...subject })
  return (await send(`${admin}/api/v1/rate-limits?${query}`, 'GET')) as unknown as Listed
}

async function send(
  url: string,
  method: string,
  body?: object,
  headers: object = {},
): Promise<Record<string, unknown>> {
  const response = await fetch(url, {
    method,
    headers: body === undefined ? {} : { 'content-type': 'application/json', ...headers },
    body: body === undefined ? null : JSON.stringify(body),
  })
  return (await response.json()) as Record<string, unknown>
}
