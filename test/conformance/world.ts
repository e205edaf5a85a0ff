import { startTestNode, type TestNode } from '../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { PatientClock } from '../support/patient-clock.ts'
import { within } from '../support/processes/real-node.ts'

/** A recorded case: the expectations of the tests of a limiter, step by step. */
export interface Case {
  readonly id: string
  readonly rule: CaseRule
  /** Rules in the format of a file, for cases that `rule` cannot describe. */
  readonly file?: object
  readonly steps: readonly Step[]
  readonly requires?: readonly string[]
  readonly startAt?: string
}

export interface CaseRule {
  readonly algorithm: string
  readonly limit: number
  readonly durationMs: number | null
  readonly burst?: number
  readonly calendar?: string
  readonly timezone?: string
  /** For fixed windows: whether windows follow each other from 1970 on. */
  readonly aligned?: boolean
  readonly mode?: string
  readonly match?: { readonly method: string }
  readonly keyPattern?: string
  readonly also?: readonly CaseRule[]
  /** Whether checks contain limits. */
  readonly acceptsLimits?: boolean
}

export interface Step {
  readonly hits: number
  readonly key?: string
  readonly advanceMs?: number
  readonly op?: string
  /** The limit of this check, if it is not that of the rule. */
  readonly override?: Partial<CaseRule>
  /** How long the key is blocked, for a step that blocks it. */
  readonly blockMs?: number
  /** The new rule, for a step that reloads. */
  readonly rule?: CaseRule
  /** The body of the check, if it is not the rule by its name. */
  readonly ask?: object
  readonly via?: string
  readonly attrs?: { readonly method: string }
  readonly waitSync?: boolean
  readonly concurrent?: number
  readonly allowedCount?: number
  readonly rate?: number
  readonly forMs?: number
  readonly expect?: Expected
}

export interface Expected {
  readonly allowed?: boolean
  readonly remaining?: number
  readonly resetMs?: number
  readonly retryAfterMs?: number
  readonly delayMs?: number
  readonly reason?: string
  readonly error?: string
}

/** The result of a step: an answer, or the status and code of an error. */
export interface Got extends Expected {
  readonly status: number
  readonly code?: string
  readonly reservation?: string
  readonly owner?: string
}

const START_MS = Date.parse('2026-03-01T00:00:00Z')
/** Small: the default allocates so much memory that each new node causes a garbage collection. */
const KEYS_MAX = 1_000
/** Twice the gossip interval of these clusters, and a network delay. */
const SYNC_MS = 700
const GOSSIP_INTERVAL_MS = 250

const runningClock = new PatientClock()

/** The nodes of a case, used over HTTP, with a clock that the case controls. */
export class World {
  /** Whether a negative cost is an error in this case. Otherwise it is a refund. */
  readonly isStrict: boolean
  readonly #nodes: TestNode[]
  readonly #joiners: TestNode[] = []
  readonly #clock: { offsetMs: number }
  #turn = 0

  private constructor(testCase: Case, nodes: TestNode[], clock: { offsetMs: number }) {
    this.isStrict = testCase.requires?.includes('validation') === true
    this.#nodes = nodes
    this.#clock = clock
  }

  static async of({ rule, ...rest }: Case): Promise<World> {
    const acceptsLimits = rest.steps.some(({ override }) => override !== undefined)
    const testCase = { ...rest, rule: { ...rule, acceptsLimits } }
    const size = nodesOf(testCase)
    const startMs = testCase.startAt === undefined ? START_MS : Date.parse(testCase.startAt)
    return size === 1 ? World.#singleNode(testCase, startMs) : World.#cluster(testCase, size)
  }

  /** The time only changes in steps. */
  static async #singleNode(testCase: Case, startMs: number): Promise<World> {
    const clock = { offsetMs: startMs }
    const node = await startTestNode({
      rules: testCase.file ?? rulesOf(testCase.rule),
      clock: { nowMs: () => clock.offsetMs },
      keysMax: KEYS_MAX,
      cluster: false,
    })
    return new World(testCase, [node], clock)
  }

  /** Real nodes with real connections need a running clock. The time of the case is added to it. */
  static async #cluster(testCase: Case, size: number): Promise<World> {
    const clock = { offsetMs: 0 }
    const nodes: TestNode[] = []
    for (let index = 0; index < size; index++) {
      const first = nodes[0]
      nodes.push(await startNode(`n${index}`, testCase.rule, clock, first?.peerAddresses))
    }
    const world = new World(testCase, nodes, clock)
    await world.#waitUntilReady()
    return world
  }

  async #waitUntilReady(): Promise<void> {
    await within(PATIENCE_MS, async () => {
      return this.#nodes.every((node) => {
        const active = node.cluster().members.filter(({ state }) => state === 'active')
        return node.readiness().ready && active.length === this.#nodes.length
      })
    })
  }

  /** Starts another node without waiting until it has joined. */
  async join(rule: CaseRule): Promise<void> {
    this.#joiners.push(await startNode('joiner', rule, this.#clock, this.#nodes[0]?.peerAddresses))
  }

  async reload(rule: CaseRule): Promise<void> {
    for (const node of this.#nodes) await node.reload(rulesOf(rule))
  }

  /** Blocks a key of a single node until the given time has passed. */
  async block(rule: CaseRule, key: string, forMs: number): Promise<void> {
    const expires = new Date(this.#clock.offsetMs + forMs).toISOString()
    const overrides = [{ rule: 'rule', key, limits: [{ rate: '0/s' }], expires }]
    for (const node of this.#nodes) await node.reload({ ...rulesOf(rule), overrides })
  }

  advance(byMs: number): void {
    this.#clock.offsetMs += byMs
  }

  async sync(): Promise<void> {
    if (this.#nodes.length > 1) await runningClock.wait(SYNC_MS)
  }

  post(via: string | undefined, url: string, body: object): Promise<Got> {
    return this.#post(this.#node(via), 'app', url, body)
  }

  admin(via: string | undefined, url: string, body: object): Promise<Got> {
    return this.#post(this.#node(via), 'admin', url, body)
  }

  async close(): Promise<void> {
    await Promise.all([...this.#nodes, ...this.#joiners].map((node) => node.close()))
  }

  async #post(node: TestNode, server: 'app' | 'admin', url: string, body: object): Promise<Got> {
    const response = await node[server].inject({ method: 'POST', url, body })
    return { ...response.json(), status: response.statusCode }
  }

  #node(via: string | undefined): TestNode {
    const index = via?.startsWith('n') ? Number(via.slice(1)) : this.#turn++
    return this.#nodes[
      via === undefined || via === 'owner' ? 0 : index % this.#nodes.length
    ] as TestNode
  }
}

export function nodesOf({ requires }: Case): number {
  return Number(requires?.find((one) => one.startsWith('cluster:'))?.split(':')[1] ?? 1)
}

function startNode(
  name: string,
  rule: CaseRule,
  clock: { readonly offsetMs: number },
  seeds?: readonly string[],
): Promise<TestNode> {
  return startTestNode({
    name,
    rules: rulesOf(rule),
    keysMax: KEYS_MAX,
    clock: { nowMs: () => runningClock.nowMs() + clock.offsetMs },
    cluster: {
      gossipIntervalMs: GOSSIP_INTERVAL_MS,
      ...(seeds !== undefined && { seeds }),
    },
  })
}

/** The body of a check for a rule that matches requests by their facts. */
export function described({ key = 'key', attrs }: Step): object {
  return { descriptors: {}, method: attrs?.method ?? 'GET', path: `/${key}` }
}

export function isMatched({ match, keyPattern }: CaseRule): boolean {
  return match !== undefined || keyPattern !== undefined
}

function rulesOf(rule: CaseRule): object {
  const { mode, match, keyPattern, also = [], acceptsLimits } = rule
  const limits = [rule, ...also].map(limitOf)
  const path = keyPattern === undefined ? '/**' : `/${keyPattern}`
  const matched = isMatched(rule) && { match: { ...match, path }, key: '{rule}' }
  const named = {
    name: 'rule',
    limits,
    ...matched,
    ...(mode !== undefined && { mode }),
    ...(acceptsLimits && { limits_from_request: true }),
  }
  return { version: 1, rules: [named] }
}

export function limitOf(rule: CaseRule): object {
  const { algorithm, limit, durationMs, burst, calendar, timezone, aligned } = rule
  if (calendar !== undefined) return { rate: `${limit}/${calendar}`, timezone }
  if (algorithm === 'concurrency') return { algorithm, count: limit, expires: '10m' }
  const rate = `${limit}/${durationMs}ms`
  switch (algorithm) {
    case 'fixed_window':
      return { rate, algorithm: 'fixed-window', opens: aligned ? 'aligned' : 'first-hit' }
    case 'sliding_window':
      return { rate, algorithm: 'sliding-window' }
    case 'leaky_bucket':
      return { rate, algorithm: 'leaky-bucket', burst: burst ?? limit }
    case 'token_bucket':
    case 'gcra':
      return { rate, burst: burst ?? limit }
    default:
      throw new Error(`unknown algorithm ${algorithm}: add it here`)
  }
}
