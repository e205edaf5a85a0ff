import type { RolloutView } from '../../../src/control/rollouts/rollout-view.ts'
import { fetchJson } from '../http/json-requests.ts'
import { PATIENCE_MS } from '../patience.ts'
import { type RealNode, within } from '../processes/real-node.ts'

// Rollouts of the rule `per-user` on real nodes.

export const KEYS = Array.from({ length: 500 }, (_, index) => `user-${index}`)

export async function startRollout({ admin }: RealNode, body: object): Promise<RolloutView> {
  const url = `${admin}/api/v1/rollouts`
  const answer = await fetchJson<{ rollout?: RolloutView }>(url, { rule: 'per-user', ...body })
  if (answer.rollout === undefined) throw new Error(JSON.stringify(answer))
  return answer.rollout
}

export function rolloutOn({ admin }: RealNode, id: string): Promise<RolloutView> {
  return fetchJson(`${admin}/api/v1/rollouts/${id}`)
}

interface Answers {
  readonly allowed: readonly boolean[]
  readonly limit: readonly number[]
  readonly decidedBy: readonly string[]
}

/** Checks the keys at the node, as soon as it is not overloaded. */
export function checkAll({ url }: RealNode, cost = 1, keys = KEYS): Promise<Answers> {
  const body = { rule: 'per-user', keys, cost }
  return within(PATIENCE_MS, async () => {
    return (await fetchJson<{ answers?: Answers }>(`${url}/v1/check`, body)).answers
  })
}
