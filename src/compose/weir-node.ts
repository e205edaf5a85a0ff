import type { FastifyInstance } from 'fastify'
import type { LoadReport } from '../control/adaptive/controller/load-totals.ts'
import type { Reloaded, RulesSource } from '../control/reload/rules-reloader.ts'
import type { Rejection } from '../core/limiter/check.ts'
import type { JointNodeCalls, ListeningNode, UsageNodeCalls } from '../runtime/node-api.ts'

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
  /**
   * Reloads tokens, certificates and the secret file. This also happens when their files change. Logs
   * errors.
   */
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

/** A `WeirNode` that also takes several rules in one check. */
export type JointNode = WeirNode & JointNodeCalls

/** What `createNode` returns: a `JointNode` that also reads the usage of keys. */
export type UsageNode = JointNode & UsageNodeCalls
