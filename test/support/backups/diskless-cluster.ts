import { pino } from 'pino'
import { onTestFinished, vi } from 'vitest'
import type { Transport, TransportListener } from '../../../cluster/transport.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { splitIntoParts, verifyBackup } from '../../../src/control/backups/backup-format.ts'
import { addReports, NOTHING_RESTORED } from '../../../src/control/backups/restore-report.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { type ControlOptions, openControl } from '../../../src/control/open-control.ts'
import type { RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { Checks } from '../../../src/runtime/checks/checks.ts'
import { ReservationIds } from '../../../src/runtime/checks/reservation-ids.ts'
import { deriveHashSecrets } from '../../../src/runtime/cluster/hash-secrets.ts'
import { createCoreNode } from '../../../src/runtime/create-core.ts'
import { openRuntime } from '../../../src/runtime/open-runtime.ts'
import { createMetrics } from '../../../src/telemetry/metrics/metrics.ts'
import { Timeline } from '../../../src/telemetry/timeline/timeline.ts'
import { useVirtualProcess } from '../in-process/virtual-process.ts'

const log = pino({ level: 'silent' })
const SECRET = new Uint8Array(32)
const SETTLE_MS = 2_000

export interface NodeSettings extends Pick<ControlOptions, 'limitKeys'> {
  readonly rules: object
  readonly keysMax?: number
  readonly secret?: Uint8Array
  readonly forwardTimeoutMs?: number
}

type Listeners = Map<NodeId, TransportListener>

/** Nodes that run, and that new nodes do not find. */
export interface DetachedNodes {
  readonly nodes: DisklessNode[]
  readonly listeners: Listeners
}

export type DisklessNode = Awaited<ReturnType<typeof openNode>>

/**
 * Complete nodes in virtual time that live like pods: each has a new name and no disk, and all can be
 * lost at once. Each frame takes a millisecond.
 */
export class DisklessCluster {
  nodes: DisklessNode[] = []
  /** For the nodes that start from now on. */
  settings: NodeSettings
  /** These nodes run, but their frames are lost. */
  readonly silent = new Set<string>()
  #listeners: Listeners = new Map()
  #started = 0
  #restoreProcess: (() => void) | undefined

  private constructor(settings: NodeSettings, startTime: string) {
    this.settings = settings
    this.#restoreProcess = useVirtualProcess(Date.parse(startTime), 1)
    onTestFinished(() => this.stop())
  }

  /** Only one cluster can have the virtual time. */
  stop(): void {
    this.kill(...this.nodes)
    this.#restoreProcess?.()
    this.#restoreProcess = undefined
  }

  static async start(count: number, settings: NodeSettings, startTime = '2027-03-10T08:00:00Z') {
    const cluster = new DisklessCluster(settings, startTime)
    await cluster.add(count)
    return cluster
  }

  get first(): DisklessNode {
    return this.nodes[0] as DisklessNode
  }

  /** Resolves when the new nodes are ready. */
  async add(count: number): Promise<void> {
    for (let added = 0; added < count; added++) {
      this.#started += 1
      const id = `n${this.#started}` as NodeId
      const peers = [...this.#listeners]
      const seeds = peers.map(([peer]) => peer)
      const node = await this.until(openNode(this.settings, this.#transportOf(id), seeds))
      this.nodes.push(node)
      node.driver.start()
      for (const [peer, listener] of peers) {
        listener.onLinkUp(id, PROTOCOL_VERSION)
        this.#listeners.get(id)?.onLinkUp(peer, PROTOCOL_VERSION)
      }
      await this.pause(5)
    }
    while (!this.nodes.every(({ status }) => status.readiness().ready)) await this.pause(50)
    await this.pause(50)
  }

  /** The nodes end at once, and their hosts refuse connections. */
  kill(...lost: readonly DisklessNode[]): void {
    this.nodes = this.nodes.filter((node) => !lost.includes(node))
    for (const { driver, control } of lost) {
      driver.stop()
      void control.close()
      this.#listeners.delete(driver.name as NodeId)
    }
    for (const { driver } of lost) {
      for (const listener of this.#listeners.values()) {
        listener.onLinkDown(driver.name as NodeId, true)
        listener.onConnectionRefused(driver.name as NodeId)
      }
    }
  }

  /** All nodes are lost. A minute later, this many new ones start. */
  async startAnew(count: number): Promise<void> {
    this.kill(...this.nodes)
    vi.setSystemTime(Date.now() + 60_000)
    await this.add(count)
  }

  /** The nodes keep running. Those that start from now on form another cluster. */
  detach(): DetachedNodes {
    const detached = { nodes: this.nodes, listeners: this.#listeners }
    this.attach({ nodes: [], listeners: new Map() })
    return detached
  }

  attach({ nodes, listeners }: DetachedNodes): void {
    this.nodes = nodes
    this.#listeners = listeners
  }

  /** A deployment: new nodes join, and the old ones leave in order. */
  async deploy(): Promise<void> {
    const old = [...this.nodes]
    await this.add(old.length)
    for (const { driver } of old) driver.leave()
    await this.until(Promise.all(old.map(({ driver }) => driver.waitForHandOver())))
    this.kill(...old)
    await this.pause(50)
  }

  /** Gossip delivers all counts first. Then the clocks jump, and the nodes recover from that. */
  async skip(ms: number): Promise<void> {
    await this.pause(SETTLE_MS)
    vi.setSystemTime(Date.now() + ms)
    await this.pause(SETTLE_MS)
  }

  async pause(ms: number): Promise<void> {
    await vi.advanceTimersByTimeAsync(ms)
  }

  /** Lets time pass until the result is there. */
  async until<Result>(result: Result | Promise<Result>): Promise<Result> {
    let isDone = false
    const done = Promise.resolve(result).finally(() => {
      isDone = true
    })
    done.catch(() => undefined)
    for (;;) {
      await vi.advanceTimersByTimeAsync(0)
      if (isDone) return done
      await vi.advanceTimersToNextTimerAsync()
    }
  }

  /** Each key takes this many tokens. */
  async use(keys: readonly string[], cost: number, check: Omit<RuleCheck, 'key' | 'cost'>) {
    const checks = keys.map((key) => ({ ...check, key, cost }))
    const answers = await this.until(this.first.checks.checkAll(checks))
    const failed = answers.find((answer) => answer.type !== 'answer' || !answer.allowed)
    if (failed !== undefined) throw new Error(`not allowed: ${JSON.stringify(failed)}`)
  }

  /** What the keys have left by their owners, without repetitions. */
  async remaining(keys: readonly string[], check: Omit<RuleCheck, 'key' | 'cost'>) {
    const checks = keys.map((key) => ({ ...check, key, cost: 0 }))
    const answers = await this.until(this.first.checks.checkAll(checks))
    return [...new Set(answers.map((one) => (one.type === 'answer' ? one.remaining : one.detail)))]
  }

  /** Sets limits at run time on all nodes. Returns their id. */
  async setLimits(entry: object): Promise<string> {
    const editor = new LimitEditor(this.first.control.limits)
    const result = await this.until(editor.set(entry, { author: 'ann', waitForAll: true }))
    if (result.type === 'refused') throw new Error(result.detail)
    await this.until(Promise.all(this.nodes.map(({ control }) => control.limits.settled())))
    return result.limit?.id as string
  }

  backup(waitMs = 60_000): Promise<Buffer> {
    const read = async () => {
      const chunks: Uint8Array[] = []
      for await (const chunk of this.first.control.backups.write(waitMs)) chunks.push(chunk)
      return Buffer.concat(chunks)
    }
    return this.until(read())
  }

  /** Does what `weir restore` does. */
  restore(file: Uint8Array, { waitMs = 60_000, acceptsOld = false, partBytes = 4_096 } = {}) {
    const send = async () => {
      const { backups } = this.first.control
      let report = NOTHING_RESTORED
      for await (const part of splitIntoParts([file], await verifyBackup([file]), partBytes))
        report = addReports(report, await backups.restore(part, { waitMs, acceptsOld }))
      return report
    }
    return this.until(send())
  }

  #transportOf(self: NodeId): Transport & { addresses: string[] } {
    const listeners = this.#listeners
    const send = (to: NodeId, frame: Uint8Array) => {
      if (!listeners.has(self) || !listeners.has(to)) return false
      if (this.silent.has(self) || this.silent.has(to)) return true
      const copy = Uint8Array.from(frame)
      setTimeout(() => listeners.get(to)?.onFrame(self, copy), 1)
      return true
    }
    return {
      self,
      addresses: [],
      attach: (listener) => void listeners.set(self, listener),
      send,
      broadcast(frame) {
        for (const id of listeners.keys()) if (id !== self) send(id, frame)
      },
      addPeer: () => undefined,
      removePeer: () => undefined,
    }
  }
}

async function openNode(
  { rules, keysMax = 4_096, secret = SECRET, forwardTimeoutMs, ...options }: NodeSettings,
  transport: Transport & { addresses: string[] },
  seeds: string[],
) {
  const book = parseRulesValue(rules)
  const hashSecrets = deriveHashSecrets(secret)
  const { hashKey } = hashSecrets
  const clock = { nowMs: () => Date.now() }
  const name = transport.self
  const cluster = { seeds, ...(forwardTimeoutMs && { forwardTimeoutMs }) }
  const core = createCoreNode({ name, book, transport, cluster, hashKey, keysMax }, Date.now())
  const metrics = createMetrics({ book })
  const recorders = { metrics, timeline: new Timeline(), tracing: undefined, tick: () => undefined }
  const runtime = openRuntime({ core, book, clock, log, recorders, transport })
  const { driver, status, queries } = runtime
  const first = { book, readOptions: { clock, log, mode: undefined } }
  const control = await openControl(
    { runtime, recorders, rules: first, hashSecrets, joinsCluster: seeds.length > 0, log },
    { rules, ...options },
  )
  const reservationIds = new ReservationIds(secret)
  const checks = new Checks({ driver, queries, metrics, reservationIds })
  return { driver, status, control, checks, timeline: recorders.timeline }
}
