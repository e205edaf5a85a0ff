import type { KeyInspection } from '../../runtime/node-api.ts'
import { requestOrFail } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'
import type { ServeAnnouncement } from '../server/serve-context.ts'
import type { CounterCopy, CounterState } from './demo-state.ts'

/**
 * A monthly quota of the built-in rules. The counts of a limit per second expire within seconds, so
 * its copies would become equal after a split even without a merge.
 */
const QUOTA = { rule: 'plans', key: 'customer', tier: 'premium' }
/** Time for gossip between the checks and the next reading. */
const PAUSE_MS = 1_000

/** Uses one key on all nodes, and reads each node's copy of its G-Counter. */
export class DemoCounter {
  readonly #nodes: () => readonly ServeAnnouncement[]
  readonly #isTrafficOn: () => boolean
  #copies: readonly CounterCopy[] = []
  #isStarted = false

  constructor(nodes: () => readonly ServeAnnouncement[], isTrafficOn: () => boolean) {
    this.#nodes = nodes
    this.#isTrafficOn = isTrafficOn
  }

  /** The reading never stops, because the copies also merge without traffic. */
  start(): void {
    if (!this.#isStarted) void this.#round()
    this.#isStarted = true
  }

  state(): CounterState {
    return { rule: QUOTA.rule, key: QUOTA.key, copies: this.#copies }
  }

  async #round(): Promise<void> {
    const answers = await Promise.allSettled(this.#nodes().map(readCopy))
    this.#copies = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
    if (this.#isTrafficOn()) await Promise.allSettled(this.#nodes().map(check))
    setTimeout(() => void this.#round(), PAUSE_MS).unref()
  }
}

async function check({ http }: ServeAnnouncement): Promise<void> {
  const body = { rule: QUOTA.rule, key: QUOTA.key, descriptors: { plan: QUOTA.tier } }
  await requestOrFail(http[0] ?? '', { method: 'POST', path: '/v1/check', body })
}

async function readCopy({ name, admin }: ServeAnnouncement): Promise<CounterCopy> {
  const options = { admin, output: 'json' } as const
  const { limits } = await readAdmin<KeyInspection>(options, '/api/v1/debug', QUOTA, 'limits')
  const counts: Record<string, number> = {}
  // A node has one count for each slice of time and each of its restarts.
  for (const { node, tokens, returned } of limits[0]?.counts ?? []) {
    if (!returned) counts[node] = (counts[node] ?? 0) + tokens
  }
  return { node: name, counts }
}
