import type { NodeRuns } from '../../../src/compose/node-runs.ts'
import type { NodeSettings } from '../../../src/compose/node-settings.ts'
import { type Host, startNode } from '../../../src/compose/start-node.ts'
import { toWeirNode } from '../../../src/compose/to-weir-node.ts'
import type { WeirNode } from '../../../src/compose/weir-node.ts'
import type { LoadReport } from '../../../src/control/adaptive/controller/load-totals.ts'
import type { RulesSource } from '../../../src/control/reload/rules-reloader.ts'
import type { Adjustment } from '../../../src/core/limiter/check.ts'
import type { JointCheck, RuleCheck } from '../../../src/rules/evaluation/rule-answer.ts'
import type { UsageRequest } from '../../../src/rules/evaluation/usage.ts'
import type { RequestFacts } from '../../../src/rules/matching/request-facts.ts'
import type { CheckInput } from '../../../src/runtime/checks/checks.ts'
import { PATIENCE_MS } from '../patience.ts'

export type TestNodeSettings = Omit<NodeSettings, 'beforeJoin'> & {
  readonly beforeJoin?: (node: TestNode) => void | Promise<void>
}

/**
 * A node in this process with the internal shapes: a local check is answered synchronously, and an
 * invalid one is a `Rejection`. `client` is the public interface of the same node.
 */
export type TestNode = ReturnType<typeof toTestNode>

/** Validates no option, logs nothing without `log`, and does not wait for peers. */
export async function startTestNode(
  { beforeJoin, ...settings }: TestNodeSettings,
  host?: Host,
): Promise<TestNode> {
  let node: TestNode | undefined
  await startNode(
    settings,
    (runs) => {
      node = toTestNode(runs)
      return beforeJoin?.(node)
    },
    host,
  )
  return node as TestNode
}

function toTestNode(runs: NodeRuns) {
  const { checks, status } = runs.current.protocols
  const client: WeirNode = toWeirNode(runs, { deadlineMs: PATIENCE_MS })
  const check = (input: CheckInput) => {
    const result = checks.check(input)
    return result instanceof Promise ? result : yieldIfFallback(result)
  }
  const { name, app, admin, readiness, cluster, forget, join, renewCredentials, drain } = client
  const { listen, listenAdmin, listenRls, listenRedis } = client
  const operations = { readiness, cluster, forget, join, renewCredentials, drain }
  const servers = { app, admin, listen, listenAdmin, listenRls, listenRedis }
  return {
    name,
    client,
    runs,
    ...operations,
    ...servers,
    get book() {
      return status.book
    },
    get peerAddresses() {
      return client.peerAddresses
    },
    status: client.status,
    reload: (rules?: RulesSource) =>
      runs.afterRestart(({ control }) => control.reloader.reload(rules)),
    close: () => runs.close(),
    check: (request: RuleCheck | JointCheck) => check(request),
    checkRequest: (facts: RequestFacts, cost?: number) => check({ facts, cost }),
    reserve: (request: RuleCheck | JointCheck, forMs?: number) =>
      checks.reserve(request, forMs).then(yieldIfFallback),
    settle: (id: string, cost: number | Readonly<Record<string, number>>) =>
      checks.settle(id, cost).then(yieldIfFallback),
    adjust(action: Adjustment, request: RuleCheck) {
      const result = checks.adjust(action, request)
      return result instanceof Promise || result.type === 'rejected'
        ? result
        : yieldIfFallback(result)
    },
    usage: (request: UsageRequest) => checks.usage(request),
    report: (report: LoadReport) => runs.current.control.adaptiveLimits.report(report),
    inspect: (rule: string, key: string, descriptor?: (name: string) => string | undefined) =>
      status.inspect(rule, key, descriptor),
  }
}

interface Outcome {
  readonly type: string
  readonly decidedBy?: string
  readonly answer?: { readonly decidedBy: string }
}

/** A test that awaits one check after the other must let its node hear that the owner answers again. */
function yieldIfFallback<Result extends Outcome>(result: Result): Result | Promise<Result> {
  if ((result.answer ?? result).decidedBy !== 'replica') return result
  return new Promise((resolve) => setImmediate(resolve, result))
}
