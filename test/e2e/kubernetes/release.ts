import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, type TestContext } from 'vitest'
import { parse } from 'yaml'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { CHART } from '../../deploy/chart.ts'
import { within } from '../../support/processes/real-node.ts'
import { checkOf, send, TOKEN } from './client.ts'
import type { Cluster } from './cluster.ts'
import { attempt, type Outcome, run } from './programs.ts'

/** For conditions that need a call of kubectl. */
export const SLOWLY = { timeout: 120_000, interval: 2_000 }

/** `slow` admits five checks of a key during a test. */
export const RULES = `
acceptQuotaLoss: true
rules:
  version: 1
  rules:
    - { name: slow, key: "{ip}", limits: [{ rate: 5/d, burst: 5 }] }
`

/** For tests without requests while a pod ends. */
export const NO_DRAIN = '--set=env.WEIR_DRAIN_MS=0'

export interface Pod {
  readonly name: string
  readonly uid: string
  readonly machine?: string
  readonly url: string
  readonly isReady: boolean
  readonly isRunning: boolean
  readonly sidecarRestarts?: number
}

/** The process of the node in a pod, as this machine sees it. */
export function pidOfNode(pod: string): number {
  const pid = readdirSync('/proc').find((entry) => {
    try {
      const read = (file: string) => readFileSync(`/proc/${entry}/${file}`, 'utf8').split('\0')
      return read('cmdline').includes('serve') && read('environ').includes(`WEIR_NAME=${pod}`)
    } catch {
      return false
    }
  })
  if (pid === undefined) throw new Error(`no node runs in ${pod}`)
  return Number(pid)
}

let namespaces = 0

/** The release `weir` in a namespace of one test. */
export class Release {
  readonly namespace = `test-${++namespaces}`
  readonly #cluster: Cluster

  private constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Creates only the namespace, by default without Pod Security. Its pods end with the test. */
  static async empty(
    cluster: Cluster,
    { onTestFinished }: TestContext,
    labels: Readonly<Record<string, string>> = {},
  ): Promise<Release> {
    const release = new Release(cluster)
    const metadata = { name: release.namespace, labels }
    await release.apply(JSON.stringify({ kind: 'Namespace', apiVersion: 'v1', metadata }))
    onTestFinished(({ task }) => release.#remove(task.result?.state === 'fail'))
    return release
  }

  /** Creates the namespace with Pod Security "restricted", and the Secret of the nodes. */
  static async prepare(cluster: Cluster, context: TestContext): Promise<Release> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    const release = await Release.empty(cluster, context, labels)
    const data = [
      `--from-file=${join(cluster.folder, 'secret.key')}`,
      `--from-literal=data.token=${TOKEN}`,
    ]
    await release.kubectl('create', 'secret', 'generic', 'weir-cluster-key', ...data)
    return release
  }

  command(program: 'helm' | 'kubectl', ...words: readonly string[]): string[] {
    return this.#cluster.command(program, `--namespace=${this.namespace}`, ...words)
  }

  kubectl(...words: readonly string[]): Promise<string> {
    return run(this.command('kubectl', ...words))
  }

  /** Runs the lines of a page in a folder, for this namespace. Rejects if one fails. */
  shell(lines: string, folder = this.#cluster.folder): Promise<string> {
    const script = [
      `weir() { '${process.execPath}' '${WEIR_COMMAND}' "$@"; }`,
      `kubectl() { command kubectl --namespace=${this.namespace} "$@"; }`,
      `helm() { command helm --namespace=${this.namespace} "$@"; }`,
      `openssl() { echo ${TOKEN}; }`,
      `cd '${folder}'`,
      lines,
    ]
    return run(this.#cluster.command('sh', '-ec', script.join('\n')))
  }

  apply(manifests: string): Promise<string> {
    return run(this.command('kubectl', 'apply', '--filename=-'), manifests)
  }

  /** Values are text, so that Helm reads the YAML. */
  upgradeCommand(...flags: readonly string[]): string[] {
    return this.command('helm', 'upgrade', '--install', 'weir', CHART, '--values=-', ...flags)
  }

  /** Installs or upgrades the chart, and waits until each pod is new and the Service leads to one. */
  async upgrade(values: string, ...flags: readonly string[]): Promise<void> {
    await run(this.upgradeCommand(...flags), values)
    await this.rolledOut(parse(values).mode === 'daemonset' ? 'daemonset/weir' : undefined)
    // kube-proxy learns of a ready pod a moment later.
    const request = { url: `${await this.url()}/livez` }
    const isConnected = async () => {
      const [reply] = await send(this.#cluster.machines[0], [request])
      return !/ECONNREFUSED|EHOSTUNREACH|aborted/.test(reply?.body ?? '')
    }
    await within(SLOWLY.timeout, isConnected, 500)
  }

  template(values: string, ...flags: readonly string[]): Promise<string> {
    return run(this.command('helm', 'template', 'weir', CHART, '--values=-', ...flags), values)
  }

  helmTest(): Promise<Outcome> {
    return attempt(this.command('helm', 'test', 'weir', '--logs'))
  }

  async rolledOut(workload = 'statefulset/weir'): Promise<void> {
    await this.kubectl('rollout', 'status', workload, '--timeout=240s')
  }

  async completed(job: string): Promise<void> {
    await this.kubectl('wait', '--for=condition=Complete', '--timeout=2m', `job/${job}`)
  }

  /** Ends all nodes, deletes their volumes, and starts as many new ones. */
  async loseNodes(workload: string, selector: string): Promise<void> {
    const { length } = await this.pods(selector)
    await this.kubectl('scale', workload, '--replicas=0')
    await expect.poll(() => this.pods(selector), SLOWLY).toEqual([])
    await this.kubectl('delete', 'persistentvolumeclaims', `--selector=${selector}`)
    await this.kubectl('scale', workload, `--replicas=${length}`)
    await this.rolledOut(workload)
  }

  /** Runs the command `weir` next to a node. */
  weir(pod: string, ...words: readonly string[]): Promise<Outcome> {
    return attempt(this.command('kubectl', 'exec', pod, '-c', 'weir', '--', 'weir', ...words))
  }

  /** The result of each check of `weir doctor`. A busy machine can cause warnings. */
  async doctor(pod: string): Promise<Record<string, string>> {
    const { stdout, stderr } = await this.weir(pod, 'doctor', '--json')
    if (stdout === '') throw new Error(stderr)
    const results: { check: string; result: string }[] = JSON.parse(stdout)
    return Object.fromEntries(results.map(({ check, result }) => [check, result]))
  }

  async pods(selector = 'app=weir'): Promise<Pod[]> {
    const list = await this.kubectl('get', 'pods', `--selector=${selector}`, '--output=json')
    // biome-ignore lint/suspicious/noExplicitAny: the API of Kubernetes
    return JSON.parse(list).items.map(({ metadata, spec, status }: any) => ({
      name: metadata.name,
      uid: metadata.uid,
      machine: spec.nodeName,
      url: `http://${status.podIP}:8080`,
      isReady: status.containerStatuses?.[0].ready === true,
      isRunning: status.containerStatuses?.[0].started === true,
      sidecarRestarts: status.initContainerStatuses?.[0].restartCount,
    }))
  }

  async readyPods(): Promise<number> {
    return (await this.pods()).filter(({ isReady }) => isReady).length
  }

  /** The address of the Service. */
  async url(scheme = 'http'): Promise<string> {
    const ip = await this.kubectl('get', 'service/weir', '--output=jsonpath={.spec.clusterIP}')
    return `${scheme}://${ip}:8080`
  }

  /** Checks 20 keys 12 times by the rule `slow`. One limit for all nodes admits 100. */
  async admitted(keys: string, url?: string): Promise<number> {
    const address = url ?? (await this.url())
    const checks = Array.from({ length: 240 }, (_, index) => {
      return checkOf(address, 'slow', `${keys}-${index % 20}`)
    })
    const replies = await send(this.#cluster.machines[0], checks)
    expect(replies.filter(({ status }) => status !== 200)).toEqual([])
    return replies.filter(({ body }) => JSON.parse(body).allowed).length
  }

  /** The answer to one check, or the reason why there is none. */
  async check(url: string, rule = 'slow'): Promise<unknown> {
    const [reply] = await send(this.#cluster.machines[0], [checkOf(url, rule, 'one')])
    return reply?.status === 200 ? JSON.parse(reply.body) : reply
  }

  async #remove(hasFailed: boolean): Promise<void> {
    if (hasFailed) {
      const logs = ['app=weir', 'weir=weir', 'weir-backups'].map((selector) => {
        return ['logs', `--selector=${selector}`, '--container=weir', '--prefix', '--tail=8']
      })
      logs.push(['logs', '--selector=app=api', '--prefix', '--tail=8'])
      const warnings = ['events', '--types=Warning']
      for (const words of [['get', 'pods', '--output=wide'], warnings, ...logs]) {
        console.error((await attempt(this.command('kubectl', ...words))).stdout)
      }
    }
    await this.kubectl('delete', 'statefulsets,daemonsets,deployments,cronjobs,jobs', '--all')
    await this.kubectl('delete', 'pods', '--all', '--grace-period=1')
  }
}
