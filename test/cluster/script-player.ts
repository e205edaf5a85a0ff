import { maintainLinks } from '../../cluster/membership/member-links.ts'
import type { Message } from '../../cluster/message.ts'
import type { OutboundMessage } from '../../cluster/outbox.ts'
import type { OvershootSyncMessage } from '../../cluster/overshoot/overshoot-message.ts'
import { limitFraction, partitionLimit } from '../../cluster/partition/partition-policy.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Rule } from '../../src/core/limiter/policy.ts'
import { settledCluster, type VirtualCluster } from '../support/core/virtual-cluster.ts'

const RULE: Rule = {
  name: 'demo',
  limits: [{ rate: { count: 30, periodMs: 86_400_000 }, burst: 30 }],
  onPartition: 'share',
}

/**
 * Plays the commands of a script, and returns it with their output. Output is indented, and comments
 * begin with `#`. The first command is `cluster SIZE`. `scripts/README.md` lists the others.
 */
export function playScript(script: string): string {
  const lines = script.split(/\r?\n/).filter((line) => !line.startsWith(' '))
  const [, size, tokens] = /^cluster (\d+)(?: with overshoot (\d+))?/m.exec(script) ?? []
  if (size === undefined) throw new Error('begin the script with a line such as "cluster 3"')
  const player = new Player(
    Number(size),
    tokens ? { ...RULE, overshoot: { tokens: +tokens } } : RULE,
  )
  return lines
    .flatMap((line) => {
      const output = /^(#|$|cluster )/.test(line) ? [] : player.play(line)
      return [line, ...output.map((text) => `  ${text}`)]
    })
    .join('\n')
}

class Player {
  readonly #cluster: VirtualCluster
  readonly #startMs: number
  readonly #running: Set<NodeId>
  #cutOff = new Set<NodeId>()
  #watched: readonly NodeId[] = []
  #shownTypes: readonly string[] = []
  /** For each node, the standings and the mode that it had last. */
  readonly #views = new Map<NodeId, Map<string, string>>()
  readonly #output: string[] = []

  constructor(nodes: number, rule: Rule) {
    const cluster = settledCluster({ nodes, rules: [rule] })
    cluster.advance(3_000)
    this.#cluster = cluster
    this.#startMs = cluster.nowMs
    this.#running = new Set(cluster.ids)
    cluster.onEffects = (id, messages, events) => {
      const transport = cluster.network.host(id)
      const { membership } = cluster.node(id).replica
      for (const event of events) if (transport) maintainLinks(transport, membership, event)
      if (this.#watched.includes(id)) this.#printChanges(id)
      if (messages.length > 0) this.#printMessages(id, messages)
    }
  }

  play(line: string): string[] {
    const [name = '', ...words] = line.trim().split(/ +/)
    const command = new Map(Object.entries(this.#commands(words))).get(name)
    if (command === undefined) throw new Error(`unknown command "${name}": see scripts/README.md`)
    command()
    this.#cluster.pump()
    for (const id of this.#running) {
      const { replica, overshoot } = this.#cluster.node(id)
      replica.membership.checkInvariants(this.#cluster.nowMs)
      overshoot.sync.checkInvariants()
    }
    return this.#output.splice(0)
  }

  #commands(words: readonly string[]): Record<string, () => void> {
    const cluster = this.#cluster
    const ids = words as readonly NodeId[]
    const [first, second, third] = words as [NodeId, NodeId, NodeId]
    const each = (act: (id: NodeId) => void) => () => ids.forEach(act)
    return {
      watch: () => this.#watch(ids),
      show: () => {
        this.#shownTypes = words
      },
      wait: () => cluster.advance(Number(first)),
      start: () => this.#start(first, third),
      leave: each((id) => cluster.node(id).leave(cluster.nowMs)),
      kill: each((id) => this.#kill(id)),
      vanish: each((id) => {
        for (const other of this.#running) cluster.network.cutOneWay(other, id)
        this.#kill(id)
      }),
      cut: () => cluster.network.cut(first, second),
      split: () => this.#split(ids),
      heal: () => {
        this.#cutOff.clear()
        cluster.network.healAll()
      },
      'time-out': () => cluster.hangUp(first, second),
      dns: each((id) => {
        const listing = { name: 'peers', nodes: ids, silentAddresses: 0 }
        cluster.node(id).replica.evidenceSources.onListing(listing, cluster.nowMs)
      }),
      check: () => this.#check(first, second, Number(third ?? 1)),
      status: each((id) => this.#printStatus(id)),
    }
  }

  #watch(ids: readonly NodeId[]): void {
    this.#watched = ids
    for (const id of this.#running) this.#views.set(id, this.#viewOf(id))
  }

  #start(id: NodeId, beside: NodeId): void {
    this.#running.add(id)
    if (this.#cutOff.has(beside)) this.#cutOff.add(id)
    this.#split([...this.#cutOff])
    this.#views.delete(id)
    this.#cluster.start(id)
  }

  #kill(id: NodeId): void {
    this.#running.delete(id)
    this.#cluster.kill(id)
  }

  #split(ids: readonly NodeId[]): void {
    this.#cutOff = new Set(ids)
    const others = [...this.#running].filter((id) => !this.#cutOff.has(id))
    for (const id of ids) for (const other of others) this.#cluster.network.cut(id, other)
  }

  #check(id: NodeId, key: string, cost: number): void {
    const { reason, remaining, consistency, owner, decidedBy } = this.#cluster.check(id, {
      key,
      cost,
    })
    const verb = decidedBy === 'at_once' ? 'answers at once' : 'answers'
    this.#print(`${id} ${verb} ${reason}, ${consistency}: ${remaining} left, owner ${owner}`)
  }

  #viewOf(id: NodeId): Map<string, string> {
    const { membership } = this.#cluster.node(id).replica
    const view = new Map<string, string>()
    for (const record of membership.records)
      view.set(record.id, `${membership.standing(record.id)}`)
    view.set('cluster', membership.mode.isLarge ? 'large' : 'small')
    view.set('replication', membership.mode.isPartial ? 'partial' : 'full')
    return view
  }

  #printChanges(id: NodeId): void {
    const [before, view] = [this.#views.get(id), this.#viewOf(id)]
    this.#views.set(id, view)
    const changed = [...view].filter(([subject, value]) => before?.get(subject) !== value)
    for (const [value, subjects] of grouped(changed))
      this.#print(`${id} sees ${subjects}: ${value}`)
  }

  #printMessages(from: NodeId, messages: readonly OutboundMessage[]): void {
    const isWatched = (id: string) => this.#watched.includes(id as NodeId)
    const shown = messages
      .filter(({ message }) => this.#shownTypes.includes(message.type))
      .map((sent) => [sent.type === 'send' ? sent.to : 'all', describe(sent.message)] as const)
      .filter(([to]) => isWatched(from) || isWatched(to))
    for (const [text, receivers] of grouped(shown)) this.#print(`${from} -> ${receivers}: ${text}`)
  }

  #printStatus(id: NodeId): void {
    const { membership, reachability } = this.#cluster.node(id).replica
    const share = partitionLimit('share', reachability.reachableFor(id, this.#cluster.nowMs))
    const percent = Math.round(100 * limitFraction(share))
    this.#print(`${id} has ${percent} % of the limit, and the ring ${membership.placement.members}`)
  }

  #print(text: string): void {
    this.#output.push(`${String(this.#cluster.nowMs - this.#startMs).padStart(5)} ms  ${text}`)
  }
}

/** For each text, the names that have it. */
function grouped(pairs: readonly (readonly [name: string, text: string])[]): Map<string, string[]> {
  const groups = new Map<string, string[]>()
  for (const [name, text] of pairs) groups.set(text, [...(groups.get(text) ?? []), name])
  return groups
}

function describe(message: Message): string {
  const records = 'members' in message ? message.members : []
  const states = grouped(records.map(({ id, state }) => [id, state]))
  const details = [...states].map(([state, ids]) => `${ids} ${state}`)
  if ('counts' in message && message.counts.blocks.length > 0) details.push('counts')
  if (message.type === 'heartbeat' && message.needsSignOfLife) details.push('needs a sign of life')
  if (message.type === 'overshoot-sync') details.push(...describeSync(message))
  for (const { id, evidence, vote } of ('absences' in message && message.absences) || []) {
    const percent = Math.round(100 * vote.part)
    details.push(evidence.length > 0 ? `${id} ${evidence}` : `${id} has ${percent} % of the votes`)
  }
  return details.length > 0 ? `${message.type} (${details.join('; ')})` : message.type
}

function describeSync(message: OvershootSyncMessage): string[] {
  const { stage, reports, acknowledgedId, returnedIds, nearKeys, busyKeys = [] } = message
  const near = nearKeys.length - busyKeys.length
  return [
    message.hasSeat ? stage : `${stage}; no seat`,
    ...reports.map(({ id, cost }) => `report ${id} of cost ${cost}`),
    ...(acknowledgedId > 0 ? [`acknowledges ${acknowledgedId}`] : []),
    ...returnedIds.map((id) => `returns ${id}`),
    ...(near > 0 ? [`near keys: ${near}`] : []),
    ...busyKeys.map(({ used }) => `a key has used ${used}`),
  ]
}
