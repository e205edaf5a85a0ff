import type { Logger } from 'pino'
import { NODE_NAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { offsetListenAddress } from '../../protocols/server/listen-address.ts'
import { listStoredWorkers, workerDataDir } from '../life-cycle/data-dir.ts'
import type { NodeRuns } from '../node-runs.ts'
import type { NodeConfiguration } from '../options/node-configuration.ts'
import { FirstAddresses } from './first-addresses.ts'
import { Siblings } from './siblings.ts'

/** A node in one of several processes that have the same options. It takes its own name, port and folder. */
export class Worker {
  readonly siblings: Siblings
  readonly #shared: NodeConfiguration
  #firstAddresses: FirstAddresses | undefined

  /** A reload changes the numbers of the workers. So a new one continues with the most recent folder that is free. */
  static async open(shared: NodeConfiguration): Promise<Worker> {
    const { dataDir, clusterName } = shared
    const preferred = dataDir === null ? [] : await listStoredWorkers(dataDir)
    return new Worker(shared, await Siblings.find(clusterName, preferred))
  }

  private constructor(shared: NodeConfiguration, siblings: Siblings) {
    this.#shared = shared
    this.siblings = siblings
  }

  /** The options of this process. Without siblings, an admin address that is taken is a mistake. */
  get options(): NodeConfiguration {
    const { name, dataDir, admin, rlsMetrics } = this.#shared
    const { index, exist } = this.siblings
    const suffix = `-${index + 1}`
    return {
      ...this.#shared,
      name: name.slice(0, NODE_NAME_BYTES_MAX - suffix.length) + suffix,
      dataDir: dataDir && workerDataDir(dataDir, index),
      admin: exist ? null : admin,
      rlsMetrics: rlsMetrics && offsetListenAddress(rlsMetrics, index),
    }
  }

  /** Call it when the node has begun to look for others. */
  async connect(runs: NodeRuns, log: Logger): Promise<void> {
    const { peerListen, admin } = this.#shared
    this.siblings.connect(runs, log)
    this.#firstAddresses = new FirstAddresses(runs)
    this.#firstAddresses.acceptPeers(peerListen)
    if (admin !== null && this.siblings.exist) await this.#firstAddresses.listenAdmin(admin)
  }

  /** A worker that leaves must not take over an address. */
  beginToLeave(): void {
    this.#firstAddresses?.close()
  }

  /** Call it when the data directory is free. */
  close(): void {
    this.beginToLeave()
    this.siblings.close()
  }
}
