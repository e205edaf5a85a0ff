import { FieldWarnings } from '../base/options/field-warnings.ts'
import type { Control } from '../control/open-control.ts'
import type { Rejection } from '../core/limiter/check.ts'
import type { Listeners } from '../protocols/listeners.ts'
import {
  type JointCheck,
  OTHER_DECISIONS,
  type RuleAnswer,
  type RuleCheck,
} from '../rules/evaluation/rule-answer.ts'
import { OVERLOADED_REJECTION, overloadedAnswer } from '../runtime/checks/check-shedding.ts'
import type { CheckInput, Checks } from '../runtime/checks/checks.ts'
import type { Runtime } from '../runtime/open-runtime.ts'
import type { UsageNode } from './weir-node.ts'

export interface WeirNodeComponents {
  readonly checks: Checks
  readonly runtime: Runtime
  readonly control: Control
  readonly listeners: Listeners
  readonly renewCredentials: () => Promise<void>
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
  'usage',
]
const CHECK_WORDS = new Map([['compare', OTHER_DECISIONS]])

/** The library: what a program sees of the components of its node. */
export function toWeirNode(components: WeirNodeComponents): UsageNode {
  const { checks, runtime, control, listeners, renewCredentials, peerAddresses, close } = components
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
    if (result === OVERLOADED_REJECTION) return refuse(input)
    return result instanceof Promise ? result : yieldIfFallback(result)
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
      if (result !== OVERLOADED_REJECTION) return yieldIfFallback(result)
      return { type: 'reserved', answer: refuse(request), expiresInMs: 0 }
    },
    settle: (id: string, cost: number | Readonly<Record<string, number>>) =>
      checks.settle(id, cost).then(yieldIfFallback),
    adjust(action, request) {
      const result = checks.adjust(action, request)
      return result instanceof Promise || result.type === 'rejected'
        ? result
        : yieldIfFallback(result)
    },
    usage: (request) => checks.usage(request),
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
    renewCredentials,
    drain: () => {
      listeners.drain()
      driver.core.replica.peerMetadata.setDraining()
      driver.flushSoon()
    },
    close() {
      closed ??= close()
      return closed
    },
  }
}

/** An answer, a result that has one, or a rejection. */
interface Outcome {
  readonly type: string
  readonly decidedBy?: string
  readonly answer?: { readonly decidedBy: string }
}

/**
 * Gives the result of a fallback only after the event loop has read its sockets. A program that awaits
 * one check after the other would otherwise never let its node hear that the owner answers again.
 */
function yieldIfFallback<Result extends Outcome>(result: Result): Result | Promise<Result> {
  if ((result.answer ?? result).decidedBy !== 'replica') return result
  return new Promise((resolve) => setImmediate(resolve, result))
}
