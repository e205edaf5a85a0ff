import { open, rm } from 'node:fs/promises'
import { pino } from 'pino'
import { onTestFinished, vi } from 'vitest'
import type { Transport, TransportListener } from '../../../cluster/transport.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { openControl } from '../../../src/control/open-control.ts'
import type { Answer, Rejection } from '../../../src/core/limiter/check.ts'
import { EnvoyLimits } from '../../../src/protocols/envoy/envoy-limits.ts'
import { Quotas } from '../../../src/protocols/envoy/quotas/quotas.ts'
import { readEnvoySettings } from '../../../src/protocols/envoy/settings.ts'
import { Shedding } from '../../../src/protocols/server/overload/shedding.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { Checks } from '../../../src/runtime/checks/checks.ts'
import { ReservationIds } from '../../../src/runtime/checks/reservation-ids.ts'
import { deriveHashSecrets } from '../../../src/runtime/cluster/hash-secrets.ts'
import { createCoreNode } from '../../../src/runtime/create-core.ts'
import { openRuntime } from '../../../src/runtime/open-runtime.ts'
import { openSnapshots } from '../../../src/runtime/snapshots/open-snapshots.ts'
import { createMetrics } from '../../../src/telemetry/metrics/metrics.ts'
import { Timeline } from '../../../src/telemetry/timeline/timeline.ts'
import { MEMORY_DISK, useMemoryDisk } from './memory-disk.ts'
import { useVirtualProcess } from './virtual-process.ts'

const log = pino({ level: 'silent' })

const START_MS = 1_800_000_000_000
const LATENCY_MS = 1
const READY_MS = 3_000
/** Between the end of a node and its next start. */
const RESTART_STEP_MS = 500
const READY_POLL_MS = 100
const READY_MS_MAX = 30_000
/** The rows of each table. Each node that has counted a key needs one. */
const KEYS_MAX = 2_000

export type ClusterNode = Awaited<ReturnType<typeof openNode>>

/** Gets the name of a node. */
type RegionOf = (name: string) => string | undefined

/**
 * Complete nodes without listeners, in the fake time of the test. Each frame takes a millisecond.
 * Only one cluster can run at a time.
 */
export class MemoryCluster {
  readonly nodes: ClusterNode[] = []
  /** The release that nodes name from their next start on. Default: this one. */
  release: string | undefined
  readonly #links: Links = new Map()
  readonly #regionOf: RegionOf | undefined
  #rules: object
  #restoreProcess: (() => void) | undefined
  /** Absent if the nodes have no data directories. */
  #restoreDisk: (() => void) | undefined
  #replacements = 0
  #keysMax = KEYS_MAX

  private constructor(rules: object, regionOf: RegionOf | undefined, seed: number) {
    this.#rules = rules
    this.#regionOf = regionOf
    this.#restoreProcess = useVirtualProcess(START_MS, seed)
    onTestFinished(() => this.stop())
  }

  /** Starts the nodes `n1`, `n2` and so on. They stop at the end of the test. */
  static async start(
    count: number,
    rules: object,
    regionOf?: RegionOf,
    seed = 1,
  ): Promise<MemoryCluster> {
    const cluster = new MemoryCluster(rules, regionOf, seed)
    await cluster.#openAll(namesOf(count))
    await cluster.pause(READY_MS)
    return cluster
  }

  /** Like `start`, with tables for many keys. */
  static async startWithRoom(
    count: number,
    rules: object,
    keysMax: number,
    seed = 1,
  ): Promise<MemoryCluster> {
    const cluster = new MemoryCluster(rules, undefined, seed)
    cluster.#keysMax = keysMax
    await cluster.#openAll(namesOf(count))
    await cluster.pause(READY_MS)
    return cluster
  }

  /** Each node keeps its counts and limits in a data directory. Resolves as soon as all are ready. */
  static async startWithDisks(count: number, rules: object, seed = 1): Promise<MemoryCluster> {
    const cluster = new MemoryCluster(rules, undefined, seed)
    cluster.#restoreDisk = useMemoryDisk()
    await cluster.#openAll(namesOf(count))
    await cluster.#untilReady()
    return cluster
  }

  stop(): void {
    for (const { driver, control } of this.nodes.splice(0)) {
      driver.stop()
      void control.close()
    }
    this.#links.clear()
    this.#restoreProcess?.()
    this.#restoreDisk?.()
    this.#restoreProcess = undefined
    this.#restoreDisk = undefined
  }

  /** The node leaves in order, and starts again without any data. */
  async restart(index: number): Promise<void> {
    await this.#close([index])
    await this.pause(RESTART_STEP_MS)
    await this.#openAgain(index, false)
    await this.pause(READY_MS)
  }

  /** One step of a rolling restart. Resolves as soon as the node is ready. */
  async roll(index: number, { keepsDisk }: { readonly keepsDisk: boolean }): Promise<void> {
    await this.#close([index])
    await this.#openAgain(index, keepsDisk)
    await this.#untilReady()
  }

  /** A node with a new name and no data begins to join. It has not received anything yet. */
  async add(): Promise<void> {
    const last = this.nodes.length
    this.#replacements += 1
    await this.#open(last, `n${last + this.#replacements}`, [...this.#links.keys()])
    this.#join(last)
  }

  /** A new node joins. When it is ready, the node with the index leaves. */
  async replace(index: number): Promise<void> {
    await this.add()
    await this.#untilReady()
    await this.#close([index])
    this.nodes[index] = this.nodes.pop() as ClusterNode
  }

  /** All nodes stop at the same time, and start with what their disks have, or with this snapshot. */
  async restartAll(snapshot?: Uint8Array): Promise<void> {
    await this.#close([...this.nodes.keys()])
    const names = this.nodes.map(({ driver }) => driver.name)
    for (const { snapshotFile } of names.map((name) => this.#filesOf(name))) {
      if (snapshot === undefined || snapshotFile === undefined) continue
      await rm(snapshotFile)
      await (await open(snapshotFile, 'a')).appendFile(snapshot)
    }
    await this.#openAll(names)
    await this.#untilReady()
  }

  /** Cuts the node off from all others, or links it again. */
  setCut(index: number, isCut: boolean): void {
    const id = this.node(index).driver.name as NodeId
    const own = this.#links.get(id) as Link
    own.isCut = isCut
    for (const [peer, { listener }] of this.#links) {
      if (peer === id) continue
      for (const [end, other] of [
        [listener, id],
        [own.listener, peer],
      ] as const) {
        if (isCut) end.onLinkDown(other)
        else end.onLinkUp(other, PROTOCOL_VERSION)
      }
    }
  }

  /** From now on, frames between this node and the others take so long. */
  setLatency(index: number, latencyMs: number): void {
    const link = this.#links.get(this.node(index).driver.name as NodeId) as Link
    link.latencyMs = latencyMs
  }

  /** Gives all nodes another rules file. Those without their index read it at their next start. */
  async reload(rules: object, indexes = [...this.nodes.keys()]): Promise<void> {
    this.#rules = rules
    const reloads = indexes.map((index) => this.node(index).control.reloader.reload(rules))
    await this.until(Promise.all(reloads))
  }

  async pause(ms: number): Promise<void> {
    await vi.advanceTimersByTimeAsync(ms)
  }

  async #openAll(names: readonly string[]): Promise<void> {
    for (const [index, name] of names.entries()) {
      await this.#open(index, name, index === 0 ? [] : names.slice(0, 1))
    }
    for (const index of names.keys()) this.#join(index)
  }

  async #openAgain(index: number, keepsDisk: boolean): Promise<void> {
    const { name } = this.node(index).driver
    if (!keepsDisk) for (const path of Object.values(this.#filesOf(name))) await rm(path)
    await this.#open(index, name, [...this.#links.keys()])
    this.#join(index)
  }

  async #open(index: number, name: string, seeds: string[]): Promise<void> {
    const region = this.#regionOf?.(name)
    const options = { seeds, ...(region && { region }) }
    const transport = transportOf(name as NodeId, this.#links)
    this.nodes[index] = await this.until(
      openNode(this.#rules, transport, options, this.#filesOf(name), this.#keysMax),
    )
    const { own } = this.node(index).driver.core.replica.peerMetadata
    if (own && this.release) Object.assign(own, { release: this.release })
  }

  #filesOf(name: string): DataFiles {
    if (this.#restoreDisk === undefined) return {}
    const folder = `${MEMORY_DISK}/${name}`
    return { snapshotFile: `${folder}/counts.snapshot`, limitsFile: `${folder}/limits.log` }
  }

  async #close(indexes: readonly number[]): Promise<void> {
    const closed = indexes.map(async (index) => {
      const { checks, driver, control, snapshots } = this.node(index)
      checks.endWaiting()
      driver.leave()
      await driver.waitForHandOver()
      driver.stop()
      await Promise.all([control.close(), snapshots?.close()])
      this.kill(index)
    })
    await this.until(Promise.all(closed))
  }

  async #untilReady(): Promise<void> {
    for (let waitedMs = 0; waitedMs < READY_MS_MAX; waitedMs += READY_POLL_MS) {
      await this.pause(READY_POLL_MS)
      if (this.nodes.every(({ status }) => status.readiness().ready)) return
    }
    throw new Error(`a node is not ready after ${READY_MS_MAX} ms`)
  }

  #join(index: number): void {
    const { driver } = this.node(index)
    driver.start()
    this.setCut(index, false)
  }

  /** The node with this index, or the last one if there are fewer. */
  node(index = 0): ClusterNode {
    return this.nodes[Math.min(index, this.nodes.length - 1)] as ClusterNode
  }

  /** A key of the rule that `node(index)` owns. */
  keyOf(rule: string, index: number, prefix = 'key'): string {
    const { name } = this.node(index).driver
    for (let number = 0; ; number++) {
      const inspection = this.node().status.inspect(rule, `${prefix}-${number}`)
      if ('code' in inspection) throw new Error(inspection.detail)
      if (inspection.owners[0] === name) return inspection.key
    }
  }

  kill(index: number): void {
    const id = this.node(index).driver.name as NodeId
    this.#links.delete(id)
    for (const { listener } of this.#links.values()) listener.onLinkDown(id)
  }

  /** Lets time pass until the result is there. */
  async until<Result>(result: Result | Promise<Result>): Promise<Result> {
    let isDone = false
    const done = Promise.resolve(result).finally(() => {
      isDone = true
    })
    for (;;) {
      // Promises settle first. Otherwise the result would seem to come only with the next timer.
      await vi.advanceTimersByTimeAsync(0)
      if (isDone) return done
      await vi.advanceTimersToNextTimerAsync()
    }
  }

  /** Decides a check at a node. */
  async check(input: Parameters<Checks['check']>[0], index = 0): Promise<RuleAnswer> {
    const result = await this.until(this.node(index).checks.check(input))
    if (result.type === 'rejected') throw new Error(result.detail)
    return result
  }
}

function namesOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `n${index + 1}`)
}

interface DataFiles {
  readonly snapshotFile?: string
  readonly limitsFile?: string
}

interface Link {
  readonly listener: TransportListener
  isCut: boolean
  latencyMs?: number
}

type Links = Map<NodeId, Link>

function transportOf(self: NodeId, links: Links): Transport & { addresses: string[] } {
  const send = (to: NodeId, frame: Uint8Array) => {
    if (links.get(self)?.isCut !== false || links.get(to)?.isCut !== false) return false
    const copy = Uint8Array.from(frame)
    const latencyMs = links.get(self)?.latencyMs ?? links.get(to)?.latencyMs ?? LATENCY_MS
    setTimeout(() => links.get(to)?.listener.onFrame(self, copy), latencyMs)
    return true
  }
  return {
    self,
    addresses: [],
    attach: (listener) => void links.set(self, { listener, isCut: false }),
    send,
    broadcast(frame) {
      for (const id of links.keys()) if (id !== self) send(id, frame)
    },
    addPeer: () => undefined,
    removePeer: () => undefined,
  }
}

async function openNode(
  rules: object,
  transport: ReturnType<typeof transportOf>,
  cluster: { readonly seeds: string[]; readonly region?: string },
  files: DataFiles,
  keysMax: number,
) {
  const name = transport.self
  const book = parseRulesValue(rules)
  const hashKey = { hi: 1, lo: 2 }
  const clusterSecret = new Uint8Array(32)
  const hashSecrets = deriveHashSecrets(clusterSecret)
  const clock = { nowMs: () => Date.now() }
  const core = createCoreNode({ name, book, transport, cluster, hashKey, keysMax }, Date.now())
  const metrics = createMetrics({ book })
  const recorders = { metrics, timeline: new Timeline(), tracing: undefined, tick: () => undefined }
  const runtime = openRuntime({ core, book, clock, log, recorders, transport })
  const { driver, status, queries } = runtime
  const first = { book, readOptions: { clock, log, mode: undefined } }
  const joinsCluster = cluster.seeds.length > 0
  const control = await openControl(
    { runtime, recorders, rules: first, hashSecrets, joinsCluster, log },
    { rules, ...files },
  )
  const storing = { driver, clock, metrics, log, hashSecrets, joinsCluster }
  const snapshots = await openSnapshots(files.snapshotFile, storing)
  /** The answers that operators see. */
  const observed: RuleAnswer[] = []
  const checks = new Checks({
    driver,
    queries,
    metrics,
    reservationIds: new ReservationIds(clusterSecret),
    observer: { observe: (answer) => void observed.push(answer) },
  })
  /** Who has decided the last check of each counter. An answer to several steps names only one. */
  const deciders = new Map<string, Answer['decidedBy']>()
  const check = driver.check.bind(driver)
  driver.check = (request) => {
    const note = (result: Answer | Rejection) => {
      if (result.type === 'answer') deciders.set(request.rule, result.decidedBy)
    }
    const result = check(request)
    if (result instanceof Promise) void result.then(note)
    else note(result)
    return result
  }
  const shedding = new Shedding(metrics.rejectedRequests)
  const settings = readEnvoySettings({})
  const envoy = new EnvoyLimits({ checks, driver, status, metrics, shedding, settings })
  const quotaWarnings = new Set<string>()
  const warn = (warning: string) => void quotaWarnings.add(warning)
  const quotas = new Quotas(
    { core, driver, metrics: metrics.quotas, isShadow: false, warn },
    new Set(),
  )
  driver.onTick((nowMs) => quotas.tick(nowMs))
  return {
    driver,
    status,
    control,
    snapshots,
    metrics,
    checks,
    envoy,
    quotas,
    quotaWarnings,
    observed,
    deciders,
  }
}
