import { checkAt } from '../processes/node-requests.ts'
import type { RealNode } from '../processes/real-node.ts'

/** The answer to a change of a limit at run time. */
export interface ChangeAnswer {
  readonly id: string
  readonly missing: readonly string[]
}

/** Changes limits of a real node at run time. `path` follows `/api/v1/rate-limits`. */
export async function changeLimit(
  { admin }: RealNode,
  method: string,
  path: string,
  body?: object,
): Promise<ChangeAnswer> {
  const response = await fetch(`${admin}/api/v1/rate-limits${path}`, {
    method,
    headers: body === undefined ? {} : { 'content-type': 'application/json' },
    body: body === undefined ? null : JSON.stringify(body),
  })
  return (await response.json()) as ChangeAnswer
}

/** The limit of a key of the rule `slow` on each node. */
export function limitsOf(nodes: readonly RealNode[], key: string): Promise<readonly number[]> {
  const check = { rule: 'slow', key, cost: 0 }
  return Promise.all(nodes.map(async (node) => (await checkAt(node, check)).limit))
}
