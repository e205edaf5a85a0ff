import type { FastifyInstance } from 'fastify'
import { FieldWarnings } from '../base/options/field-warnings.ts'
import type { LoadReport } from '../control/adaptive/controller/load-totals.ts'
import type { Control } from '../control/open-control.ts'
import type { Reloaded, RulesSource } from '../control/reload/rules-reloader.ts'
import type { Rejection } from '../core/limiter/check.ts'
import type { Listeners } from '../protocols/listeners.ts'
import type { Credentials } from '../protocols/server/auth/credentials.ts'
import {
  type JointCheck,
  OTHER_DECISIONS,
  type RuleAnswer,
  type RuleCheck,
} from '../rules/evaluation/rule-answer.ts'
import { OVERLOADED_REJECTION, overloadedAnswer } from '../runtime/checks/check-shedding.ts'
import type { CheckInput, Checks } from '../runtime/checks/checks.ts'
import type { JointNodeCalls, ListeningNode } from '../runtime/node-api.ts'
import type { Runtime } from '../runtime/open-runtime.ts'

/** A node in this process. */
export interface WeirNode extends ListeningNode {
  /** The HTTP server for checks, for `inject` or to mount. Without TLS, `listen` opens its port. */
  readonly app: FastifyInstance
  /** The HTTP server for operators. */
  readonly admin: FastifyInstance
  /** The addresses at which peers reach this node. Empty for a single node. */
  readonly peerAddresses: readonly string[]
  /**
   * Replaces the rules, or reloads them from their source. Usage is kept, up to the new bursts.
   *
   * @throws RulesError if the rules are invalid. The old rules then stay in force.
   */
  reload(rules?: RulesSource): Promise<Reloaded>
  /** Says how a service has answered, for a rule with `adapt`. Rejects only an unknown rule. */
  report(report: LoadReport): Rejection | undefined
  /** Reloads tokens and certificates. This also happens when their files change. Logs errors. */
  renewCredentials(): Promise<void>
  /**
   * Reports not ready, and closes each connection after its response. Checks are still answered.
   * Call it some seconds before `close`, so that load balancers notice in time.
   */
  drain(): void
  /**
   * Reports not ready, transfers all keys, answers pending requests and closes the listeners. Takes
   * about a second if a listener is open. Can be called twice.
   */
  close(): Promise<void>
}

/** What `createNode` returns: a `WeirNode` that also takes several rules in one check. */
export type JointNode = WeirNode & JointNodeCalls

export interface WeirNodeComponents {
  readonly checks: Checks
  readonly runtime: Runtime
  readonly control: Control
  readonly listeners: Listeners
  readonly credentials: Credentials
  readonly peerAddresses: readonly string[]
  /** Called once at most. */
  readonly close: () => Promise<void>
}

const CHECK_FIELDS = [
  'all',
  'rule',
  'key',
  'cost',
  'descriptor',
  'limits',
  'timeoutMs',
  'traceparent',
  'compare',
  'maxWaitMs',
  'wait',
  'signal',
  'priority',
]
const CHECK_WORDS = new Map([['compare', OTHER_DECISIONS]])

/** The library: what a program sees of the components of its node. */
export function toWeirNode(components: WeirNodeComponents): JointNode {
  const { checks, runtime, control, listeners, credentials, peerAddresses, close } = components
  const { driver, status, clusterAdmin } = runtime
  const fieldWarnings = new FieldWarnings('node.check', CHECK_FIELDS, CHECK_WORDS)
  const examine = (request: RuleCheck | JointCheck) => {
    fieldWarnings.examine(request)
    if (!('all' in request && Array.isArray(request.all))) return
    for (const step of request.all) fieldWarnings.examine(step ?? {})
  }
  // Programs treat a rejection as an error in their own call. So the library reports overload as a
  // denied check, as it does for a full table.
  const refuse = (input: CheckInput) => overloadedAnswer(status.name, status.book, input)
  const check = (input: CheckInput) => {
    const result = checks.check(input)
    return result === OVERLOADED_REJECTION ? refuse(input) : result
  }
  let closed: Promise<void> | undefined
  return {
    get name() {
      return status.name
    },
    get rules() {
      return status.rules
    },
    get book() {
      return status.book
    },
    app: listeners.app,
    admin: listeners.admin,
    peerAddresses,
    check(request: RuleCheck | JointCheck) {
      examine(request)
      // A check that names its rule is rejected at once or not at all.
      return check(request) as RuleAnswer | Rejection | Promise<RuleAnswer>
    },
    checkRequest: (facts, cost) => check({ facts, cost }),
    async reserve(request: RuleCheck | JointCheck, forMs?: number) {
      examine(request)
      const result = await checks.reserve(request, forMs)
      if (result !== OVERLOADED_REJECTION) return result
      return { type: 'reserved', answer: refuse(request), expiresInMs: 0 }
    },
    settle: (id: string, cost: number | Readonly<Record<string, number>>) =>
      checks.settle(id, cost),
    adjust: (action, request) => checks.adjust(action, request),
    mistake: (request) => checks.validate(request),
    atOnce: (ask) => driver.atOnce(ask),
    report: (report) => control.adaptiveLimits.report(report),
    reload: (rules) => control.reloader.reload(rules),
    rule: (name) => status.rule(name),
    readiness: () => status.readiness(),
    cluster: () => status.cluster(),
    status: () => status.node(),
    inspect: (rule, key, descriptor) => status.inspect(rule, key, descriptor),
    forget: (member) => clusterAdmin.forget(member),
    join: (address) => clusterAdmin.join(address),
    listen: (address) => listeners.listen(address),
    listenAdmin: (address) => listeners.listenAdmin(address),
    listenRls: (address) => listeners.listenEnvoy(address),
    listenRedis: (address) => listeners.listenRedis(address),
    renewCredentials: () => credentials.renew(),
    drain: () => listeners.drain(),
    close() {
      closed ??= close()
      return closed
    },
  }
}
