import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson, unlessShed } from '../http/json-requests.ts'

interface Listener {
  readonly url: string
}

export function checkAt({ url }: Listener, check: object): Promise<Answer> {
  return fetchJson(`${url}/v1/check`, check)
}

/** Asks `/v1/gate` so many times, at one node after the other. Returns how many were admitted. */
export async function admittedBy(
  nodes: readonly Listener[],
  rule: string,
  key: string,
  times: number,
): Promise<number> {
  let admitted = 0
  for (let asked = 0; asked < times; asked++) {
    const { url } = nodes[asked % nodes.length] as Listener
    const { status } = await unlessShed(() => fetch(`${url}/v1/gate?rule=${rule}&key=${key}`))
    if (status === 204) admitted += 1
  }
  return admitted
}
