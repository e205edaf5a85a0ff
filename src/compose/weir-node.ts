import type { FastifyInstance } from 'fastify'
import type { LoadReport } from '../control/adaptive/controller/load-totals.ts'
import type { Reloaded, RulesSource } from '../control/reload/rules-reloader.ts'
import type { Rejection } from '../core/limiter/check.ts'
import type { RunningNode } from '../runtime/node-api.ts'

/** A node in this process. */
export interface WeirNode extends RunningNode {
  /** The HTTP server for checks, for `inject` or to mount. Without TLS, `listen` opens its port. */
  readonly app: FastifyInstance
  /** The HTTP server for operators. */
  readonly admin: FastifyInstance
  /** The addresses at which peers reach this node. Empty for a single node. */
  readonly peerAddresses: readonly string[]
  /** Adds a listener for checks at `host:port` or `unix:/path`, and returns its URL. */
  listen(address: string): Promise<string>
  listenAdmin(address: string): Promise<string>
  /** Adds a listener for Envoy's rate limit protocol. Address and URL as above. */
  listenRls(address: string): Promise<string>
  /** Adds a listener for Redis clients, which check keys with `CL.THROTTLE`. Address as above. */
  listenRedis(address: string): Promise<string>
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
