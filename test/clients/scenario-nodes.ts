import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Authority } from '../support/network/certificates.ts'
import { RealCluster } from '../support/processes/real-cluster.ts'
import { type RealNode, startNode } from '../support/processes/real-node.ts'

/** The most limits that a rule can have. */
const EIGHT_LIMITS = Array.from({ length: 8 }, (_, at) => ({
  rate: `${1_000_000 + at}/${at + 1}d`,
}))
export const WIDE_RULE = 'wide'.repeat(8)

const RULES = `version: 1
rules:
  - { name: three, limits: [{ rate: 3/d }] }
  - { name: hundred, limits: [{ rate: 100/d }] }
  - { name: paced, limits: [{ rate: 1/s, burst: 1 }] }
  - { name: permits, limits: [{ algorithm: concurrency, count: 1, expires: 10m }] }
  - { name: own, limits_from_request: true, limits: [{ rate: 100/d }] }
  - { name: many, limits: [{ rate: 1000000/d, algorithm: fixed-window, opens: first-hit }] }
  - { name: quick, limits: [{ rate: 100/s, burst: 5 }] }
  - { name: ${WIDE_RULE}, limits: ${JSON.stringify(EIGHT_LIMITS)} }
  - name: plans
    tier: '{descriptor.plan}'
    tier_default: free
    tiers_count: together
    billing_day: '{descriptor.since}'
tiers:
  free: { limits: [{ rate: 10/d }, { rate: 100/month }] }
  pro: { limits: [{ rate: 50/d }, { rate: 1000/month }] }
  staff: { limits: unlimited }
  suspended: { limits: [{ rate: 0/s }] }
`

/**
 * The real nodes for the scenarios of one client. Each starts when it is needed first. They form no
 * cluster, so that a failure of one changes only what the client does.
 */
export class ScenarioNodes {
  readonly token = randomBytes(32).toString('hex')
  readonly #processes = new RealCluster()
  readonly #started = new Map<string, Promise<RealNode>>()
  #authority: Authority | undefined
  readonly socketUrl = `unix:${join(this.#processes.folder, 'weir.sock')}`

  /** Never fails. It also listens at `socketUrl`. */
  healthy(): Promise<RealNode> {
    return this.#node('healthy', () => [], `127.0.0.1:0,${this.socketUrl}`)
  }

  /** For scenarios that pause or kill a node. After a kill, this is a new one. */
  async victim(): Promise<RealNode> {
    const node = await this.#node('victim', () => [])
    if (node.process.signalCode === null) return node
    this.#started.delete('victim')
    return this.victim()
  }

  withToken(): Promise<RealNode> {
    return this.#node('token', () => {
      const file = join(this.#processes.folder, 'data.token')
      writeFileSync(file, `${this.token}\n`, { mode: 0o600 })
      return ['--data-token-file', file]
    })
  }

  async withTls(): Promise<{ readonly url: string; readonly caFile: string }> {
    this.#authority ??= new Authority()
    const authority = this.#authority
    const { url } = await this.#node('tls', () => {
      const { cert, key } = authority.issue('node', 'node')
      return ['--tls-cert', cert, '--tls-key', key]
    })
    return { url, caFile: authority.cert }
  }

  async stop(): Promise<void> {
    await Promise.allSettled(this.#started.values())
    await this.#processes.stop()
    this.#authority?.remove()
  }

  #node(name: string, flags: () => string[], listen = '127.0.0.1:0'): Promise<RealNode> {
    const node = this.#started.get(name) ?? this.#start(name, ['--listen', listen, ...flags()])
    this.#started.set(name, node)
    return node
  }

  async #start(name: string, flags: readonly string[]): Promise<RealNode> {
    const { folder, nodes } = this.#processes
    const rulesFile = join(folder, `${name}.yaml`)
    writeFileSync(rulesFile, RULES)
    const alone = ['--rules', rulesFile, '--admin', '127.0.0.1:0', '--peer-listen', 'none']
    const node = await startNode(name, [...alone, ...flags])
    nodes.push(node)
    return node
  }
}
