import { writeFileSync } from 'node:fs'
import {
  type Environment,
  type EnvironmentName,
  type NodeSetup,
  prepareEnvironment,
} from '../../chaos/environment.ts'
import type { FaultProxy } from '../../chaos/fault-proxy.ts'
import { linesOf } from '../../chaos/log-lines.ts'
import { PATIENCE_MS } from '../patience.ts'
import { clusterOf, RealCluster } from './real-cluster.ts'
import { endNode, endNodes, type RealNode, within } from './real-node.ts'

/** Nodes with data directories, which have the same addresses again after a restart. */
export class LastingCluster extends RealCluster {
  readonly names: readonly string[]
  #environment: Environment | undefined

  constructor(count = 3) {
    super()
    this.names = Array.from({ length: count }, (_, index) => `n${index + 1}`)
  }

  /** With `proxied`, the nodes can be separated. */
  async open(rules: string, on: EnvironmentName = 'loopback'): Promise<void> {
    await this.prepare(rules)
    this.#environment = await prepareEnvironment(on, this.names, this.folder, (name) => {
      return this.live.find((node) => node.name === name)?.pid
    })
    await this.heal()
  }

  get environment(): Environment {
    if (this.#environment === undefined) throw new Error('the cluster is not open')
    return this.#environment
  }

  get proxy(): FaultProxy {
    const { proxy } = this.environment
    if (proxy === undefined) throw new Error('the environment has no proxies')
    return proxy
  }

  override named(name: string): RealNode {
    const node = this.live.find((candidate) => candidate.name === name)
    if (node === undefined) throw new Error(`${name} does not run`)
    return node
  }

  /** Starts the nodes that do not run, and waits until all are linked. */
  async heal(): Promise<void> {
    const missing = this.names.filter((name) => !this.live.some((node) => node.name === name))
    await Promise.all(missing.map((name) => this.startNamed(name)))
    await this.settled(this.names.length)
  }

  /** With the identity in its data directory, a node has the same place on the ring each time. */
  async startNamed(name: string, moreFlags: readonly string[] = []): Promise<void> {
    const { setups } = this.environment
    const seeds = [...setups].filter(([other]) => other !== name).map(([, { seed }]) => seed)
    const { flags, under } = setups.get(name) as NodeSetup
    const all = [...flags, ...this.dataFlags(name), ...moreFlags]
    await this.launch(name, seeds, all, undefined, under)
  }

  /** Ends one node when the others have its counts, and starts those that were ended before. */
  async replaceOwner(name: string, signal: 'SIGKILL' | 'SIGTERM', rule: string): Promise<void> {
    await this.heal()
    await this.nextGossipOf(this.named(name), rule)
    await endNode(this.named(name), signal)
    await this.settled(this.names.length - 1)
  }

  writeRules(rules: string): void {
    writeFileSync(this.rulesFile, rules)
  }

  /** Ends all nodes at once, and starts them again. */
  async restart(
    signal: 'SIGKILL' | 'SIGTERM',
    whileDown: () => void = () => undefined,
  ): Promise<void> {
    await endNodes(this.live, signal)
    whileDown()
    await this.heal()
  }

  /** Writes the rules file, and returns when all nodes have read it. */
  async changeRules(rules: string): Promise<void> {
    const since = this.logLengths
    this.writeRules(rules)
    for (const { process: child } of this.live) child.kill('SIGHUP')
    await this.logged('rules_changed', since)
  }

  /** How much each process has logged by now. */
  get logLengths(): ReadonlyMap<RealNode, number> {
    return new Map(this.nodes.map((node) => [node, node.log.length]))
  }

  /** Resolves when each node that runs has logged an event since then. */
  async logged(event: string, since: ReadonlyMap<RealNode, number>): Promise<void> {
    const { live } = this
    const hasLogged = (node: RealNode) => linesOf(event, [node], since).length > 0
    await within(PATIENCE_MS, async () => live.every(hasLogged))
  }

  /** Nothing passes between the first node and the others, which have noticed that. */
  async cutOffFirst(): Promise<void> {
    const others = this.names.slice(1)
    this.proxy.separate(['n1'], others)
    await within(PATIENCE_MS, async () => {
      const seen = await Promise.all(others.map((other) => clusterOf(this.named(other))))
      return seen.every(({ members }) => members.some(({ state }) => state === 'suspect'))
    })
  }

  async mend(): Promise<void> {
    this.proxy.mend()
    await this.settled(this.names.length)
  }

  override async stop(): Promise<void> {
    await super.stop()
    this.#environment?.clear()
  }
}

/** Ends the nodes in any case. */
export async function onNewNodes<T>(use: (cluster: LastingCluster) => Promise<T>): Promise<T> {
  const cluster = new LastingCluster()
  try {
    return await use(cluster)
  } finally {
    await cluster.stop()
  }
}
