import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { TestContext } from 'vitest'
import { stringify } from 'yaml'
import { renderExample } from '../../deploy/application-chart.ts'
import { within } from '../../support/processes/real-node.ts'
import { type Reply, type Request, send } from './client.ts'
import type { Cluster } from './cluster.ts'
import { type Pod, Release, SLOWLY } from './release.ts'

/** The rule `quota` admits so many requests of a key during a test. */
export const QUOTA = 5
/** `admitted` sends so many. */
export const TRIES = 20

export interface Settings {
  /** Of the rule `steady`. */
  readonly rate?: string
  readonly sidecar?: object
}

export function requestOf(url: string, rule: string, key: string): Request {
  return { url: `${url}/api/${rule}/${key}` }
}

/** A refusal is an answer of the application, too. */
export function hasFailed({ status }: Reply): boolean {
  return status !== 200 && status !== 429
}

/** The example deploy/sidecar with api.mjs, in a namespace of one test. All its objects are called `weir`. */
export class Api {
  readonly release: Release
  readonly #cluster: Cluster

  private constructor(cluster: Cluster, release: Release) {
    this.#cluster = cluster
    this.release = release
  }

  /** Resolves when three pods serve and form a cluster. */
  static async deploy(cluster: Cluster, context: TestContext, settings?: Settings): Promise<Api> {
    const api = new Api(cluster, await Release.prepare(cluster, context))
    await api.apply(settings)
    await api.scale(3)
    await within(SLOWLY.timeout, () => api.isWell(3), SLOWLY.interval)
    return api
  }

  /** As `helm template` and `kubectl apply`, without a check of the rules. */
  async apply({ rate = '100/s', sidecar = {} }: Settings = {}): Promise<void> {
    const rules = [
      { name: 'steady', limits: [{ rate }], overshoot: '25%' },
      // With a limit of a day, a pod with a wrong cluster key would wait: see wrong-key.slow.test.ts.
      { name: 'quota', limits: [{ rate: `${QUOTA}/12h`, burst: QUOTA }] },
    ]
    const values = {
      image: 'api:local',
      weir: { sidecar, rules: { version: 1, rules } },
    }
    const items = renderExample(stringify(values)).manifests
    const list = JSON.stringify({ kind: 'List', apiVersion: 'v1', items })
    // The machines have too few cores for the requests of all tests.
    await this.release.apply(list.replaceAll(/"cpu":"\d+m"/g, '"cpu":"30m"'))
  }

  async scale(replicas: number): Promise<void> {
    await this.release.kubectl('scale', 'deployment/weir', `--replicas=${replicas}`)
  }

  pods(): Promise<Pod[]> {
    return this.release.pods('app=weir')
  }

  /** The address of the Service. */
  async url(): Promise<string> {
    return (await this.release.url()).replace(':8080', '')
  }

  /** Whether exactly so many pods exist, and each gets exact answers from its sidecar. */
  async isWell(count: number): Promise<boolean> {
    const pods = await this.pods()
    if (pods.length !== count || pods.some(({ isReady }) => !isReady)) return false
    const replies = await this.#send(pods.map(({ url }) => requestOf(url, 'quota', 'probe')))
    return replies.every(
      (reply) => !hasFailed(reply) && JSON.parse(reply.body).consistency === 'exact',
    )
  }

  /** How many of `TRIES` requests of one key these pods admit together. */
  async admitted(key: string, pods: readonly Pod[]): Promise<number> {
    const replies = await this.#send(
      Array.from({ length: TRIES }, (_, index) => {
        return requestOf(pods[index % pods.length]?.url ?? '', 'quota', key)
      }),
    )
    const failure = replies.find(hasFailed)
    if (failure !== undefined) throw new Error(`the application fails: ${JSON.stringify(failure)}`)
    return replies.filter(({ status }) => status === 200).length
  }

  /** Records each change of the pods to which the Service leads, until the test ends. */
  async watchService({ onTestFinished }: TestContext): Promise<readonly Endpoints[]> {
    const [command = '', ...words] = this.release.command(
      ...(['kubectl', 'get', 'endpointslices', '--watch'] as const),
      '--selector=kubernetes.io/service-name=weir',
      '--output=jsonpath={.endpoints[?(@.conditions.ready==true)].targetRef.name}{"\\n"}',
    )
    const watch = spawn(command, words, { stdio: ['ignore', 'pipe', 'inherit'] })
    onTestFinished(() => void watch.kill())
    const changes: Endpoints[] = []
    const lines = createInterface(watch.stdout)
    lines.on('line', (line) =>
      changes.push({ atMs: Date.now(), pods: line.split(' ').filter(Boolean) }),
    )
    await once(lines, 'line')
    return changes
  }

  #send(requests: readonly Request[]): Promise<Reply[]> {
    return send(this.#cluster.machines[0], requests)
  }
}

export interface Endpoints {
  readonly atMs: number
  readonly pods: readonly string[]
}
