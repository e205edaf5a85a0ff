import type { EnvironmentName } from '../../chaos/environment.ts'
import { freePorts } from '../../chaos/free-ports.ts'
import { LastingCluster } from '../processes/lasting-cluster.ts'
import { clusterOf, reachedMembers } from '../processes/real-cluster.ts'
import { endNode, within } from '../processes/real-node.ts'
import { type Endpoint, Envoy } from './envoy.ts'

/** Polling more often takes processor time that the nodes need. */
const HEALED_POLL_MS = 1_000
const HEALED_MS_MAX = 20_000

/** Three real nodes behind a real Envoy. They keep their addresses when they restart. */
export class GatewayCluster extends LastingCluster {
  #ports: readonly number[] = []
  #envoy: Envoy | undefined

  override async open(rules: string, on?: EnvironmentName, envoyTimeout?: string): Promise<void> {
    this.#ports = await freePorts(this.names.length)
    await super.open(rules, on)
    this.#envoy = await Envoy.start(this.folder, this.#ports, envoyTimeout)
    await this.healed()
  }

  get envoy(): Envoy {
    if (this.#envoy === undefined) throw new Error('the cluster has not started')
    return this.#envoy
  }

  /** What Envoy knows about a node. */
  async endpoint(name: string): Promise<Endpoint> {
    const endpoints = await this.envoy.endpoints()
    return endpoints.find(({ port }) => port === this.#portOf(name)) as Endpoint
  }

  override startNamed(name: string): Promise<void> {
    return super.startNamed(name, ['--rls', `127.0.0.1:${this.#portOf(name)}`])
  }

  async restartAll(): Promise<void> {
    for (const name of this.names) {
      await endNode(this.named(name), 'SIGTERM')
      await this.startNamed(name)
      await this.healed()
    }
  }

  /** Resolves when all nodes are linked, and Envoy considers them healthy. */
  async healed(): Promise<void> {
    const isHealed = async () => {
      const seen = await Promise.all(this.names.map((name) => clusterOf(this.named(name))))
      const areLinked = seen.every((status) => reachedMembers(status) === this.names.length)
      return areLinked && (await this.envoy.endpoints()).every(({ isHealthy }) => isHealthy)
    }
    await within(HEALED_MS_MAX, isHealed, HEALED_POLL_MS)
  }

  override async stop(): Promise<void> {
    await this.#envoy?.stop()
    await super.stop()
  }

  #portOf(name: string): number | undefined {
    return this.#ports[this.names.indexOf(name)]
  }
}
