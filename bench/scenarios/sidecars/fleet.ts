import { type ChildProcess, execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { NetworkLinks } from '../../../test/chaos/network-links.ts'
import { startNode, stopProcess } from '../../../test/support/processes/real-node.ts'
import { CpuQuota } from '../../harness/cpu-quota.ts'
import { cpuSeconds } from '../../harness/cpu-time.ts'
import { megabytesOf } from '../../harness/process-memory.ts'
import { isRunning, WEIR_COMMAND } from '../../harness/weir-process.ts'

export const ZONES = 3
/** A client gives up after this time. */
const ANSWER_MS_MAX = 1_000
const READY_MS_MAX = 120_000
const READY_POLL_MS = 500
/** Kubernetes takes a pod out of its Service before it stops the pod, and kills it after the grace period. */
const UNREADY_MS = 500
const GRACE_MS = 30_000
/** The name that has the addresses of all pods, like a headless Service. */
const SEEDS = 'weir-peers'
/** As in the chart. */
const SEED_FLAGS = ['--wait-for-seeds', 'true', '--seeds-list-all-nodes', 'true']
const PEER_PORT = 24_001
/** `ip netns exec` gives each process its own mounts. Pods yield to the process that measures them. */
const IN_POD = 'mount --bind "$0" /etc/hosts && exec nice -n 10 "$@"'

export interface FleetOptions {
  /** The number of pods that start during the whole run. */
  readonly podsMax: number
  /** The text of the rules file. */
  readonly rules: string
  /** False for the floor: the same processes, which do not know of each other. */
  readonly isCluster: boolean
  /** The limit of each pod. Default: none. */
  readonly podCores?: number
}

export interface Pod {
  readonly name: string
  readonly zone: string
  readonly process: ChildProcess
  readonly agent: Agent
  readonly log: readonly string[]
  /** Its processor time when it was last read. */
  usedS: number
}

export interface CheckAnswer {
  readonly allowed: boolean
  readonly remaining: number
  readonly consistency: string
  readonly decidedBy: string
  readonly node: string
  readonly owner: string
}

/** A pod has not become ready. */
export class StartError extends Error {}

/**
 * Sidecars as on Kubernetes: each has its own network, a new address and no disk. Clients reach them by
 * Unix sockets, so this process needs no address in their network.
 */
export class Fleet {
  /** The pods that get checks. */
  ready: readonly Pod[] = []
  readonly #folder = mkdtempSync(join(tmpdir(), 'weir-fleet-'))
  readonly #isCluster: boolean
  readonly #network: NetworkLinks
  readonly #unusedNames: string[]
  readonly #listedNames = new Set<string>()
  /** The zones of failed pods. The next pods start there. */
  readonly #vacantZones: string[] = []
  readonly #pods: Pod[] = []
  readonly #quotas: CpuQuota[] = []
  #podCores: number | undefined

  constructor({ podsMax, rules, isCluster, podCores }: FleetOptions) {
    this.#podCores = podCores
    this.#isCluster = isCluster
    this.#unusedNames = Array.from({ length: podsMax }, (_, index) => `pod-${index}`)
    this.#network = new NetworkLinks([...this.#unusedNames])
    writeFileSync(this.#path('rules.yaml'), rules)
    writeFileSync(this.#path('hosts'), '')
    execFileSync(process.execPath, [WEIR_COMMAND, 'keygen', '--out', this.#path('secret')], {
      stdio: 'ignore',
    })
  }

  /** Starts pods at the same time, and waits until all are ready. @throws StartError */
  async add(count: number, program = WEIR_COMMAND): Promise<void> {
    const starts = await Promise.allSettled(
      Array.from({ length: count }, () => this.#start(program)),
    )
    for (const start of starts) if (start.status === 'rejected') throw start.reason
  }

  /** Starts `step` pods at a time, until this many are ready. @throws StartError */
  async growTo(pods: number, step: number, program?: string): Promise<void> {
    while (this.ready.length < pods)
      await this.add(Math.min(step, pods - this.ready.length), program)
  }

  /**
   * Replaces all pods, `step` at a time. Old pods begin to end when the new ones are ready.
   *
   * @param endingMs As in `remove`. Like Kubernetes, the next step does not wait for such slow pods.
   * @throws StartError
   */
  async deploy(step: number, program?: string, endingMs = 0): Promise<void> {
    const old = [...this.ready]
    const removals: Promise<void>[] = []
    while (old.length > 0) {
      const replaced = old.splice(0, step)
      await this.add(replaced.length, program)
      removals.push(this.remove(replaced, endingMs))
      if (endingMs === 0) await removals.at(-1)
    }
    await Promise.all(removals)
  }

  /** Changes the limit of all pods. The fleet must have started with `podCores`. */
  limitTo(podCores: number): void {
    this.#podCores = podCores
    for (const quota of this.#quotas) quota.set(podCores)
  }

  /** The lines that all pods have logged, including those that have ended. */
  get log(): string[] {
    return this.#pods.flatMap(({ log }) => log)
  }

  /**
   * Ends the pods with SIGTERM. Their addresses disappear afterwards.
   *
   * @param endingMs The time that an application needs to end. Its sidecar stays a member, without checks.
   */
  async remove(pods: readonly Pod[], endingMs = 0): Promise<void> {
    await this.#drain(pods)
    await delay(endingMs)
    await Promise.all(pods.map((pod) => this.#end(pod)))
  }

  anyPod(): Pod | undefined {
    return this.ready[Math.floor(Math.random() * this.ready.length)]
  }

  /** Undefined if the pod does not answer in time. */
  async check(
    rule: string,
    key: string,
    cost: number,
    pod = this.anyPod(),
  ): Promise<CheckAnswer | undefined> {
    const answer = pod && (await this.#ask(pod, 'checks', '/v1/check', { rule, key, cost }))
    return answer === undefined ? undefined : (JSON.parse(answer) as CheckAnswer)
  }

  /** Waits for as long as a pod may take to start. */
  async checkBatch(checks: readonly object[]): Promise<CheckAnswer[]> {
    const pod = this.ready[0] as Pod
    const body = await this.#ask(pod, 'checks', '/v1/check', { checks }, READY_MS_MAX)
    if (body === undefined) throw new Error(`${pod.name} has not answered a batch`)
    return (JSON.parse(body) as { answers: CheckAnswer[] }).answers
  }

  /** Ends pods without warning. A `lost` machine closes no links, and its addresses stay in the name. */
  async fail(pods: readonly Pod[], how: 'killed' | 'lost'): Promise<void> {
    await this.#drain(pods)
    this.#vacantZones.push(...pods.map(({ zone }) => zone))
    for (const pod of pods) readUsedSeconds(pod)
    if (how === 'lost') for (const { name } of pods) this.#network.pull(name)
    await Promise.all(pods.map((pod) => stopProcess(pod.process, 'SIGKILL')))
    if (how === 'killed') this.unlist(pods)
  }

  /** For this time, no packet passes between these pods and the other ready ones. All still get checks. */
  async split(side: readonly Pod[], forMs: number): Promise<void> {
    const pods = this.ready
    const across = (pod: Pod) => pods.filter((far) => side.includes(far) !== side.includes(pod))
    await Promise.all(pods.map((pod) => this.#changeBlackholes(pod, 'add', across(pod))))
    await delay(forMs)
    await Promise.all(pods.map((pod) => this.#changeBlackholes(pod, 'delete', across(pod))))
  }

  async #changeBlackholes(
    pod: Pod,
    change: 'add' | 'delete',
    peers: readonly Pod[],
  ): Promise<void> {
    const [command = '', ...prefix] = this.#network.under(pod.name)
    const done = promisify(execFile)(command, [...prefix, 'ip', '-batch', '-'])
    const addresses = peers.map(({ name }) => this.#network.addressOf(name))
    done.child.stdin?.end(addresses.map((one) => `route ${change} blackhole ${one}\n`).join(''))
    await done
  }

  /** The addresses of ended pods disappear. */
  unlist(pods: readonly Pod[]): void {
    for (const { name } of pods) {
      this.#network.pull(name)
      this.#listedNames.delete(name)
    }
    this.#writeHosts()
  }

  async #drain(pods: readonly Pod[]): Promise<void> {
    this.ready = this.ready.filter((pod) => !pods.includes(pod))
    await delay(UNREADY_MS)
  }

  /** The processor time so far. Default: of all pods, including those that have ended. */
  usedSeconds(pods: readonly Pod[] = this.#pods): number {
    return pods.reduce((sum, pod) => sum + readUsedSeconds(pod), 0)
  }

  /** Resident memory, among the ready pods. */
  largestPodMegabytes(): number {
    const running = this.ready.map((pod) => pod.process).filter(isRunning)
    return Math.max(0, ...running.map(({ pid }) => megabytesOf(pid as number, 'VmRSS')))
  }

  async stop(): Promise<void> {
    await Promise.all(this.#pods.map((pod) => stopProcess(pod.process, 'SIGKILL')))
    for (const quota of this.#quotas) quota.remove()
    this.#network.remove()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  async #start(program: string): Promise<void> {
    const name = this.#unusedNames.shift()
    if (name === undefined) throw new Error('more pods start than `podsMax` allows')
    const zone = this.#vacantZones.shift() ?? zoneOf(name)
    this.#listedNames.add(name)
    this.#writeHosts()
    const prefix = [
      ...this.#underQuota(),
      ...this.#network.under(name),
      'sh',
      '-c',
      IN_POD,
      this.#path('hosts'),
    ]
    const { process, log } = await startNode(name, this.#flagsOf(name, zone), prefix, program)
    const pod = { name, zone, process, log, agent: new Agent({ keepAlive: true }), usedS: 0 }
    this.#pods.push(pod)
    const endMs = performance.now() + READY_MS_MAX
    while ((await this.#ask(pod, 'admin', '/readyz')) === undefined) {
      if (!isRunning(process)) throw new StartError(`${name} has ended before it was ready`)
      if (performance.now() > endMs)
        throw new StartError(`${name} is not ready after ${READY_MS_MAX / 1_000} s`)
      await delay(READY_POLL_MS)
    }
    this.ready = [...this.ready, pod]
  }

  #underQuota(): readonly string[] {
    if (this.#podCores === undefined) return []
    const quota = CpuQuota.create(this.#podCores)
    if (typeof quota === 'string') throw new StartError(quota)
    this.#quotas.push(quota)
    return quota.prefix
  }

  #flagsOf(name: string, zone: string): string[] {
    return [
      ...['--rules', this.#path('rules.yaml'), '--secret-file', this.#path('secret')],
      ...['--listen', `unix:${this.#path(`${name}.checks`)}`],
      ...['--admin', `unix:${this.#path(`${name}.admin`)}`],
      ...['--zone', zone],
      ...['--peer-listen', `${this.#network.addressOf(name)}:${PEER_PORT}`],
      ...(this.#isCluster ? ['--seeds', `${SEEDS}:${PEER_PORT}`, ...SEED_FLAGS] : []),
    ]
  }

  async #end(pod: Pod): Promise<void> {
    pod.process.kill('SIGTERM')
    // The processor time of a process cannot be read after its end.
    const endMs = performance.now() + GRACE_MS
    for (; isRunning(pod.process) && performance.now() < endMs; await delay(100))
      readUsedSeconds(pod)
    await stopProcess(pod.process, 'SIGKILL')
    this.unlist([pod])
  }

  /** Overwrites the file in place and with a fixed length, so that no pod reads it while it is empty. */
  #writeHosts(): void {
    const lines = [...this.#listedNames].map(
      (name) => `${this.#network.addressOf(name)} ${SEEDS}\n`,
    )
    writeFileSync(this.#path('hosts'), lines.join('').padEnd(8_000), { flag: 'r+' })
  }

  /** The body of an answer with status 200. */
  #ask(
    { name, agent }: Pod,
    socket: 'checks' | 'admin',
    path: string,
    body?: object,
    timeoutMs = ANSWER_MS_MAX,
  ): Promise<string | undefined> {
    const options = {
      socketPath: this.#path(`${name}.${socket}`),
      path,
      agent,
      method: body === undefined ? 'GET' : 'POST',
      headers: { 'content-type': 'application/json' },
      signal: AbortSignal.timeout(timeoutMs),
    }
    return new Promise((resolve) => {
      const fail = () => resolve(undefined)
      request(options, (answer) => {
        text(answer).then((all) => resolve(answer.statusCode === 200 ? all : undefined), fail)
      })
        .on('error', fail)
        .end(body && JSON.stringify(body))
    })
  }

  #path(file: string): string {
    return join(this.#folder, file)
  }
}

/** Pods start in the zones in turn. */
function zoneOf(name: string): string {
  return `zone-${Number(name.split('-')[1]) % ZONES}`
}

/** Ends all pods when `play` has ended. */
export async function withFleet<Result>(
  options: FleetOptions,
  play: (fleet: Fleet) => Promise<Result>,
): Promise<Result> {
  const fleet = new Fleet(options)
  try {
    return await play(fleet)
  } finally {
    await fleet.stop()
  }
}

function readUsedSeconds(pod: Pod): number {
  const { process } = pod
  if (isRunning(process)) pod.usedS = Math.max(pod.usedS, cpuSeconds(process.pid as number) ?? 0)
  return pod.usedS
}
