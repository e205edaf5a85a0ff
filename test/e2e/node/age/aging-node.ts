import { once } from 'node:events'
import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../../../../bench/harness/weir-process.ts'
import { generatePreSharedKey } from '../../../../cluster/libp2p/security/pre-shared-key.ts'
import { freePorts } from '../../../chaos/free-ports.ts'
import { RateLimitClient } from '../../../support/envoy/rate-limit-client.ts'
import { startTestNode } from '../../../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../../../support/patience.ts'
import { type RealNode, startNode, within } from '../../../support/processes/real-node.ts'
import { peerRequest, REQUESTS, visit } from './visitors.ts'

export type Figures = Record<
  'heapKib' | 'externalKib' | 'wasmKib' | 'privateKib' | 'handles' | 'timers' | 'series',
  number
>

type Write = (name: string, content: string | Uint8Array) => string
type Files = Readonly<Record<'rules' | 'envoy' | 'secret', string>>
type Ports = readonly (readonly [port: number, request: (key: string) => string | Buffer])[]

const PROBE = pathToFileURL(join(root, 'test/e2e/node/age/probe.mjs'))
/** The shortest that `weir serve` accepts. */
export const FORGET_AFTER_MS = 60_000
const KEYS_PER_PEER = 30

/** Each version has another rate, and other names for a rule and for a limit of Envoy. */
function filesOf(version: number) {
  const rate = `${100 + version}/${['s', '10s', 'm'][version % 3]}`
  const rules = [
    { name: 'kept', limits: [{ rate }] },
    { name: `renamed-${version}`, limits: [{ rate: '100/m' }], overshoot: '1/node' },
    { name: 'redis', limits: 'unlimited', limits_from_request: true },
  ]
  const rate_limit = { unit: 'second', requests_per_unit: 100 }
  const envoy = { domain: 'edge', descriptors: [{ key: `key${version}`, rate_limit }] }
  return { rules: JSON.stringify({ version: 1, rules }), envoy: JSON.stringify(envoy) }
}

/** A real seed with all its ports, whose time can pass fast, and what happens to it in its life. */
export class AgingNode {
  readonly node: RealNode
  readonly #write: Write
  readonly #files: Files
  readonly #ports: Ports
  #skippedMs = 0
  #version = 0
  #keys = 0

  /** `write` puts a file into a temporary folder. `program` is as in `startWeir`. */
  static async start(write: Write, program?: string): Promise<AgingNode> {
    const secret = generatePreSharedKey()
    const files = {
      rules: write('rules/rules.json', filesOf(0).rules),
      envoy: write('envoy/limits.yaml', filesOf(0).envoy),
      secret: write('secret/cluster.key', secret),
    }
    const { page, check, http2, redis } = REQUESTS
    const requests = Object.entries({
      listen: check,
      admin: page,
      'peer-listen': () => peerRequest(secret),
      rls: http2,
      'rls-http': page,
      'rls-metrics': page,
      redis,
    })
    const ports = await freePorts(requests.length)
    const flags = [
      ...requests.flatMap(([flag], at) => [`--${flag}`, `127.0.0.1:${ports[at]}`]),
      ...['--rules', files.rules, '--rls-config', files.envoy, '--secret-file', files.secret],
      // As in the sidecar of the chart. `malloc` would map larger tables anyway.
      ...['--keys-max', '100000'],
      ...['--redis-rule', 'redis', '--forget-after-ms', `${FORGET_AFTER_MS}`],
    ]
    const node = await startNode('seed', flags, ['env', `NODE_OPTIONS=--import=${PROBE}`], program)
    const listeners = requests.map(([, request], at) => [ports[at] as number, request] as const)
    return new AgingNode(node, write, files, listeners)
  }

  private constructor(node: RealNode, write: Write, files: Files, ports: Ports) {
    this.node = node
    this.#write = write
    this.#files = files
    this.#ports = ports
  }

  /** A node with a new identity joins, checks new keys, and leaves. */
  async hostPeer(): Promise<void> {
    const peer = await startTestNode({
      name: `pod-${this.#newKey()}`,
      rules: this.#files.rules,
      keysMax: 1_000,
      clock: { nowMs: () => Date.now() + this.#skippedMs },
      cluster: { seeds: this.node.peer, secretFile: this.#files.secret },
    })
    try {
      await within(PATIENCE_MS, async () => peer.readiness().ready, 5).catch(() => {
        throw new Error(`a peer cannot join: ${JSON.stringify(peer.readiness())}`)
      })
      const rules = ['kept', `renamed-${this.#version}`]
      const check = (at: number) =>
        peer.check({ rule: rules[at % 2] as string, key: this.#newKey() })
      await Promise.all(Array.from({ length: KEYS_PER_PEER }, (_, at) => check(at)))
    } finally {
      await peer.close()
    }
  }

  /** Opens one connection to each port. */
  async visitPorts(number: number): Promise<void> {
    await Promise.all(
      this.#ports.map(([port, request]) => visit(port, request(this.#newKey()), number)),
    )
  }

  /** Replaces the rules, and uses the new ones. */
  async reload(): Promise<void> {
    const version = ++this.#version
    const { rules, envoy } = filesOf(version)
    renameSync(this.#write('next', envoy), this.#files.envoy)
    renameSync(this.#write('next', rules), this.#files.rules)
    this.node.process.kill('SIGHUP')
    const body = JSON.stringify({ rule: `renamed-${version}`, key: this.#newKey() })
    const check = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    await within(PATIENCE_MS, async () => {
      const response = await fetch(`${this.node.url}/v1/check`, check)
      await response.arrayBuffer()
      return response.ok
    })
    const envoyClient = new RateLimitClient(this.node.rls as string)
    const entries = [{ key: `key${version}`, value: this.#newKey() }]
    await envoyClient.call({ domain: 'edge', descriptors: [{ entries }] }, PATIENCE_MS)
    envoyClient.close()
  }

  /** Lets time pass while the node is alone. */
  async skip(skipMs: number): Promise<void> {
    this.#skippedMs = await this.#ask({ skipMs })
  }

  async measure(): Promise<Figures> {
    const metrics = await (await fetch(`${this.node.admin}/metrics`)).text()
    const series = metrics.match(/^\w/gm)?.length ?? 0
    return { ...(await this.#ask<Omit<Figures, 'series'>>({})), series }
  }

  async #ask<Answer>(message: object): Promise<Answer> {
    const answered = once(this.node.process, 'message')
    this.node.process.send(message)
    return (await answered)[0]
  }

  #newKey(): string {
    return `key-${++this.#keys}`
  }
}
