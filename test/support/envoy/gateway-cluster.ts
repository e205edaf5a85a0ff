import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import {
  type Environment,
  type EnvironmentName,
  prepareEnvironment,
} from '../../chaos/environment.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { clusterOf } from '../real-cluster.ts'
import { endNode, isAlive, type RealNode, startNode, within } from '../real-node.ts'
import { type Endpoint, Envoy } from './envoy.ts'

const NAMES = ['n1', 'n2', 'n3']
/** Polling more often takes processor time that the nodes need. */
const HEALED_POLL_MS = 1_000
const HEALED_MS_MAX = 20_000

/** Three real nodes behind a real Envoy. They keep their addresses when they restart. */
export class GatewayCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'weir-envoy-'))
  readonly #nodes = new Map<string, RealNode>()
  readonly #gatewayPorts = new Map<string, number>()
  #environment: Environment | undefined
  #envoy: Envoy | undefined

  async start(
    rules: string,
    environment: EnvironmentName = 'loopback',
    envoyTimeout?: string,
  ): Promise<void> {
    await writePreSharedKey(this.#path('secret.key'))
    writeFileSync(this.#path('rules.yaml'), rules)
    const pidOf = (name: string) => this.#nodes.get(name)?.pid
    this.#environment = await prepareEnvironment(environment, NAMES, this.folder, pidOf)
    const ports = await freePorts(NAMES.length)
    for (const [index, name] of NAMES.entries()) {
      this.#gatewayPorts.set(name, ports[index] as number)
    }
    await Promise.all(NAMES.map((name) => this.launch(name)))
    this.#envoy = await Envoy.start(this.folder, ports, envoyTimeout)
    await this.healed()
  }

  get envoy(): Envoy {
    if (this.#envoy === undefined) throw new Error('the cluster has not started')
    return this.#envoy
  }

  get names(): readonly string[] {
    return NAMES
  }

  /** What Envoy knows about a node. */
  async endpoint(name: string): Promise<Endpoint> {
    const endpoints = await this.envoy.endpoints()
    return endpoints.find(({ port }) => port === this.#gatewayPorts.get(name)) as Endpoint
  }

  node(name: string): RealNode {
    return this.#nodes.get(name) as RealNode
  }

  async launch(name: string): Promise<void> {
    const { setups } = this.#environment as Environment
    const seeds = NAMES.filter((other) => other !== name).map((other) => setups.get(other)?.seed)
    const flags = [
      ...(setups.get(name)?.flags ?? []),
      ...['--rls', `127.0.0.1:${this.#gatewayPorts.get(name)}`],
      ...['--seeds', seeds.join(',')],
    ]
    this.#nodes.set(name, await this.#start(name, flags))
  }

  async end(name: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    await endNode(this.node(name), signal)
  }

  async restartAll(): Promise<void> {
    for (const name of NAMES) {
      await this.end(name, 'SIGTERM')
      await this.launch(name)
      await this.healed()
    }
  }

  /** Nothing passes between a node and the others until `reconnect`. Needs proxies. */
  disconnect(name: string): void {
    for (const other of NAMES.filter((one) => one !== name)) {
      this.#environment?.proxy?.cut(name, other)
      this.#environment?.proxy?.cut(other, name)
    }
  }

  reconnect(): void {
    this.#environment?.proxy?.mend()
  }

  /** Resolves when all nodes are linked, and Envoy considers them healthy. */
  async healed(): Promise<void> {
    await within(
      HEALED_MS_MAX,
      async () => {
        const seen = await Promise.all(NAMES.map((name) => clusterOf(this.node(name))))
        const areLinked = seen.every(({ members }) => {
          return members.filter((one) => one.self || one.linked).length === NAMES.length
        })
        return areLinked && (await this.envoy.endpoints()).every(({ isHealthy }) => isHealthy)
      },
      HEALED_POLL_MS,
    )
  }

  async stop(): Promise<void> {
    await this.#envoy?.stop()
    const living = [...this.#nodes.values()].filter(isAlive)
    await Promise.all(living.map(({ name }) => this.end(name, 'SIGKILL')))
    this.#environment?.clear()
    rmSync(this.folder, { recursive: true, force: true })
  }

  #start(name: string, flags: readonly string[]): Promise<RealNode> {
    return startNode(name, [
      ...flags,
      ...['--data-dir', this.#path(name)],
      ...['--rules', this.#path('rules.yaml'), '--secret-file', this.#path('secret.key')],
    ])
  }

  #path(name: string): string {
    return join(this.folder, name)
  }
}
