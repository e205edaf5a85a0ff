import type { Refusal } from '../../../cluster/membership/refusals.ts'

/** Why this node and a linked peer do not form a cluster. */
export interface RefusalReport {
  readonly node: string
  /** `clock`, `identity`, `full`, `refused`, or `link` if no link opens. Later releases may add reasons. */
  readonly reason: string
  readonly detail: string
}

/** Undefined for a peer that places keys differently, which has a report of its own. */
export function reportRefusal({
  name,
  own,
  theirs,
}: Omit<Refusal, 'state'>): RefusalReport | undefined {
  const objection = own ?? theirs
  if (objection === undefined) return undefined
  const { reason, aheadMs = 0 } = objection
  const [objector, refused] = own ? ['this node', name] : [name, 'this node']
  const why = new Map([
    [
      'clock',
      `their clocks differ, and ${refused} is at least ${Math.floor(aheadMs / 1_000)} s ahead: synchronise them (NTP)`,
    ],
    [
      'identity',
      `a process with the identity of ${refused} has started later: correct a clock that is behind, or give each node its own identity.key`,
    ],
    ['refused', `other nodes refuse ${objector}: its log names the cause`],
    ['full', 'the cluster has the maximum number of members: run fewer nodes'],
  ]).get(reason)
  const detail = `${objector} refuses ${refused}, because ${why ?? 'of a reason that its log names'}`
  return { node: name, reason, detail }
}

export function reportRefusedLink(address: string): RefusalReport {
  const detail = `the node at ${address} answers, but no link opens: unless it is starting or overloaded, give all nodes the same cluster key, clusterName and allowPeers, and each its own identity.key`
  return { node: address, reason: 'link', detail }
}
