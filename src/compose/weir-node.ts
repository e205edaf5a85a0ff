import type { FastifyInstance } from 'fastify'
import type { DescriptorValues, Id } from '../base/descriptor-values.ts'
import type { Reloaded } from '../control/reload/rules-reloader.ts'
import type { RulesInput } from '../rules/rules-input.ts'
import type { Forgotten, Joined, RefusedOrder } from '../runtime/cluster/cluster-admin.ts'
import type { ClusterStatus, KeyInspection, NodeStatus, Readiness } from '../runtime/node-api.ts'
import type { ClientAnswer, Decided, FailedAdjustment } from '../sdk/client/answer.ts'
import type { CallOptions, Check, Client } from '../sdk/client/client.ts'

/** The facts of a request. The `match` and `key` of each rule say whether and how it counts. */
export interface RequestCheck extends Omit<Check, 'rule' | 'key'> {
  /** In capitals. */
  readonly method?: string | undefined
  /** Can have a query. */
  readonly path?: string | undefined
  /** Default: the header `Host`. */
  readonly host?: string | undefined
  /** The address of the client. */
  readonly ip?: string | undefined
  /** As Node or `fetch` has them. */
  readonly headers?:
    | Readonly<Record<string, string | readonly string[] | undefined>>
    | Headers
    | undefined
  /** The domain of an Envoy descriptor, whose entries are `descriptors`. */
  readonly domain?: string | undefined
}

/** Lets `await using` close a node. Empty if the compiler of a program does not know that symbol. */
type Disposal = {
  [Name in SymbolConstructor['asyncDispose' & keyof SymbolConstructor]]: () => Promise<void>
}

/**
 * A node in this process. It has all methods of a client, with the same answers and errors. `Rule`: the
 * names of its rules, if they are written in the program.
 */
export interface WeirNode<Rule extends string = string> extends Client<Rule>, Disposal {
  readonly name: string
  /** Checks a request under all rules that match it. Without `cost`, each rule uses its own. */
  checkRequest(request: RequestCheck, options?: CallOptions): Promise<ClientAnswer>
  /** Gives a key all its tokens back. The answer is the state of the key afterwards. */
  reset(
    check: Pick<Check<Id, Rule>, 'rule' | 'key' | 'descriptors' | 'limits'>,
    options?: CallOptions,
  ): Promise<Decided | FailedAdjustment>
  /**
   * Returns the counts of a key at this node, for operators.
   *
   * @throws WeirRequestError, also for an unknown rule.
   */
  inspect(rule: Rule, key: Id, descriptors?: DescriptorValues): KeyInspection
  readiness(): Readiness
  cluster(): ClusterStatus
  status(): NodeStatus
  /** Removes a dead member, by its id or name. */
  forget(member: string): Forgotten | RefusedOrder
  /** Adds a seed. `address` has the same format as in the option `seeds`. */
  join(address: string): Joined | RefusedOrder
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
  reload<Text extends string = never>(rules?: RulesInput<string, Text>): Promise<Reloaded>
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
   * about a second if a listener is open. Checks are answered until it resolves, and throw afterwards.
   * Can be called twice.
   */
  close(): Promise<void>
}
