import { FieldWarnings } from '../base/options/field-warnings.ts'
import type { RuleBook } from '../rules/book/rule-book.ts'
import {
  type JointCheck,
  OTHER_DECISIONS,
  type RuleCheck,
} from '../rules/evaluation/rule-answer.ts'
import type { UsageRequest } from '../rules/evaluation/usage.ts'
import type { RequestFacts } from '../rules/matching/request-facts.ts'
import { OVERLOADED_REJECTION, overloadedAnswer } from '../runtime/checks/check-shedding.ts'
import type { CheckInput } from '../runtime/checks/checks.ts'
import type { NodeRuns } from './node-runs.ts'
import type { WeirNode } from './weir-node.ts'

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

/** The middleware and `weir serve` also use these. They are no part of the public type of a node. */
export type NodeWithBook = WeirNode & { readonly book: RuleBook; noteUntrustedProxy(): void }

/** The library: what a program sees of the components of its node. */
export function toWeirNode(runs: NodeRuns): NodeWithBook {
  const { checks, status, listeners } = runs.current.protocols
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
  return {
    get name() {
      return status.name
    },
    get book() {
      return status.book
    },
    get app() {
      return listeners.app
    },
    get admin() {
      return listeners.admin
    },
    get peerAddresses() {
      return runs.current.peerAddresses
    },
    check(request: RuleCheck | JointCheck) {
      examine(request)
      return check(request)
    },
    checkRequest: (facts: RequestFacts, cost) => check({ facts, cost }),
    async reserve(request: RuleCheck | JointCheck, forMs?: number) {
      examine(request)
      const result = await checks.reserve(request, forMs)
      if (result !== OVERLOADED_REJECTION) return yieldIfFallback(result)
      return { type: 'reserved', answer: refuse(request), expiresInMs: 0 }
    },
    settle: (id: string, cost: number | Readonly<Record<string, number>>) =>
      checks.settle(id, cost).then(yieldIfFallback),
    adjust(action, request: RuleCheck) {
      const result = checks.adjust(action, request)
      return result instanceof Promise || result.type === 'rejected'
        ? result
        : yieldIfFallback(result)
    },
    usage: (request: UsageRequest) => checks.usage(request),
    report: (report) => runs.current.control.adaptiveLimits.report(report),
    noteUntrustedProxy: () => runs.current.metrics.untrustedProxyRequests.inc(1),
    reload: (rules) => runs.afterRestart(({ control }) => control.reloader.reload(rules)),
    readiness: () => status.readiness(),
    cluster: () => status.cluster(),
    status: () => status.node(),
    inspect: (rule, key, descriptor) => status.inspect(rule, key, descriptor),
    forget: (member) => runs.current.runtime.clusterAdmin.forget(member),
    join: (address) => runs.current.runtime.clusterAdmin.join(address),
    listen: (address) => runs.listen('listen', address),
    listenAdmin: (address) => runs.listen('listenAdmin', address),
    listenRls: (address) => runs.listen('listenEnvoy', address),
    listenRedis: (address) => runs.listen('listenRedis', address),
    renewCredentials: () => runs.afterRestart((run) => run.renewCredentials()),
    drain: () => runs.drain(),
    close: () => runs.close(),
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
