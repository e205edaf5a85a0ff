import type { ClusterStatus, KeyInspection } from '../../src/runtime/node-api.ts'
import { LastingCluster } from '../support/processes/lasting-cluster.ts'
import { reachedMembers } from '../support/processes/real-cluster.ts'
import { endNode, endNodes, type RealNode, within } from '../support/processes/real-node.ts'
import type { EnvironmentName } from './environment.ts'
import { Incidents } from './incidents.ts'
import { warmUp } from './load.ts'
import { getJson } from './node-client.ts'
import { rulesText } from './rules.ts'

/** A cluster is whole again after any fault within this, or something is wrong with it. */
const HEALED_MS_MAX = 60_000
/** Whether it is, is asked so often: it costs every node an answer. */
const LOOK_MS = 100

/** A test can end, pause and restart these real nodes. The cluster records each such fault. */
export class ChaosCluster extends LastingCluster {
  readonly incidents = new Incidents()

  /** `isMeasured`: the nodes get load first, so that they are as fast as later. */
  static async on(
    environment: EnvironmentName,
    count: number,
    isMeasured = true,
  ): Promise<ChaosCluster> {
    const cluster = new ChaosCluster(count)
    try {
      await cluster.open(rulesText(), environment)
      if (isMeasured) await warmUp(cluster.doors)
      return cluster
    } catch (error) {
      await cluster.stop()
      throw error
    }
  }

  get doors(): string[] {
    return [...this.environment.setups.values()].map(({ door }) => door)
  }

  override async startNamed(name: string): Promise<void> {
    await super.startNamed(name)
    this.incidents.undone(name)
  }

  async kill(...names: readonly string[]): Promise<void> {
    const nodes = names.map((name) => this.named(name))
    for (const name of names) this.incidents.begin({ type: 'killed', name })
    await endNodes(nodes, 'SIGKILL')
  }

  /**
   * Asks a node to leave in order. Resolves when it has ended. @throws Error if it did not end
   * well.
   */
  async leave(name: string): Promise<void> {
    this.incidents.begin({ type: 'left', name })
    const code = await endNode(this.named(name), 'SIGTERM')
    if (code !== 0) throw new Error(`${name} ended with ${code} after SIGTERM`)
  }

  pause(name: string): void {
    this.incidents.begin({ type: 'stopped', name })
    this.named(name).process.kill('SIGSTOP')
  }

  wake(name: string): void {
    this.named(name).process.kill('SIGCONT')
    this.incidents.undone(name)
  }

  /**
   * All nodes run, are linked and agree on who is in the ring; all that happened to them is over.
   */
  override async heal(): Promise<void> {
    await super.heal()
    this.incidents.over()
  }

  /** Also waits until the nodes that run have the same ring. */
  override async settled(count: number): Promise<void> {
    const statuses = () => Promise.all(this.live.map(statusOf))
    const agree = async () => {
      const seen = await statuses()
      const isWhole = seen.every((status) => status && reachedMembers(status) === count)
      return isWhole && new Set(seen.map((status) => status?.view)).size === 1
    }
    await within(HEALED_MS_MAX, agree, LOOK_MS).catch(async (error) => {
      const seen = JSON.stringify(await statuses())
      throw new Error(`the cluster has not healed: ${seen}`, { cause: error })
    })
  }

  /** Names in the order in which they decide the key. */
  async preferenceOf(rule: string, key: string): Promise<readonly string[]> {
    const [node] = this.live
    if (node === undefined) throw new Error('no node runs')
    const path = `/api/v1/debug/${encodeURIComponent(key)}?rule=${rule}`
    return ((await getJson(node.admin, path)) as KeyInspection).owners
  }
}

async function statusOf({ admin }: RealNode): Promise<ClusterStatus | undefined> {
  return (await getJson(admin, '/api/v1/cluster').catch(() => undefined)) as
    | ClusterStatus
    | undefined
}
