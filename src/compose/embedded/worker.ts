import type { Server } from 'node:net'
import { resolve } from 'node:path'
import type { Logger } from 'pino'
import { NODE_NAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { offsetListenAddress, prepareAddress } from '../../protocols/server/listen-address.ts'
import { listStoredWorkers, workerDataDir } from '../life-cycle/data-dir.ts'
import { withOptionName } from '../life-cycle/start-error.ts'
import type { NodeRuns } from '../node-runs.ts'
import type { NodeConfiguration } from '../options/node-configuration.ts'
import { FirstAddresses } from './first-addresses.ts'
import type { Siblings } from './siblings.ts'
import { Slots } from './slots.ts'

/** A node in one of several processes that have the same options. It takes its own name, port and folder. */
export class Worker {
  readonly siblings: Siblings
  readonly #shared: NodeConfiguration
  #folderSlot: Server | undefined
  #firstAddresses: FirstAddresses | undefined

  constructor(shared: NodeConfiguration, siblings: Siblings) {
    this.#shared = shared
    this.siblings = siblings
  }

  /** Returns the options of this process. Call it once. */
  async claimOptions(): Promise<NodeConfiguration> {
    const { name, dataDir, admin, rlsMetrics } = this.#shared
    const { index, exist } = this.siblings
    // Without siblings, an address that is taken is a mistake.
    if (admin !== null && !exist) await withOptionName('admin', prepareAddress(admin))
    const suffix = `-${index + 1}`
    return {
      ...this.#shared,
      name: name.slice(0, NODE_NAME_BYTES_MAX - suffix.length) + suffix,
      dataDir: dataDir && (await this.#claimFolder(dataDir)),
      admin: null,
      rlsMetrics: rlsMetrics && offsetListenAddress(rlsMetrics, index),
    }
  }

  /** Call it when the node has begun to look for others. */
  async connect(runs: NodeRuns, log: Logger, isListenGiven: boolean): Promise<void> {
    const { peerListen, admin } = this.#shared
    this.siblings.connect(runs, log)
    this.#firstAddresses = new FirstAddresses(runs, log)
    this.#firstAddresses.acceptPeers(peerListen, isListenGiven)
    if (admin !== null) await this.#firstAddresses.listenAdmin(admin)
  }

  /** A worker that leaves must not take over an address. */
  beginToLeave(): void {
    this.#firstAddresses?.close()
  }

  /** Call it when the data directory is free. */
  close(): void {
    this.beginToLeave()
    this.#folderSlot?.close()
    this.siblings.close()
  }

  /** A reload leaves outdated folders behind. So a new worker continues with the most recent one that is free. */
  async #claimFolder(dataDir: string): Promise<string> {
    const slots = new Slots(this.siblings.group + resolve(dataDir))
    const slot = await slots.claim(await listStoredWorkers(dataDir), (socket) => socket.destroy())
    this.#folderSlot = slot.server
    return workerDataDir(dataDir, slot.index)
  }
}
